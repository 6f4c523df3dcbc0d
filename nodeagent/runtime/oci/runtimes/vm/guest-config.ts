/** Builds the config.json with which the runc inside a virtual machine creates a container. Pure functions. */
import { capabilityNames } from '../../../../../api/kinds/tasks/capabilities-and-signals.ts';
import type { BindMount, ContainerSpec } from '../../../runtime.ts';
import { configJson, type OciConfigInputs } from '../../config-json.ts';
import type { HostFacts } from '../../host-facts.ts';
import { guestPaths } from './guest-script.ts';

const guest: HostFacts = {
  maxOpenFiles: 1_048_576,
  minOomScoreAdj: -1000,
  hostPaths: [],
  limitsSwap: false,
  capabilities: capabilityNames.map((name) => `CAP_${name}`),
  architecture: 'x64',
};

/** Returns the mounts whose files come from the node. The guest's own /dev/shm may take the place of a volume. */
export function exportedMounts({ mounts, machine }: ContainerSpec): BindMount[] {
  return mounts.filter(({ destination }) => destination !== '/dev/shm' || !machine?.sharedMemoryBytes);
}

/** `rootPath` and the sources of the spec's mounts are paths in the guest. */
export function guestConfig(
  // The node applies the user namespace and the set of CPUs to the whole machine.
  { userRange: _users, limits: { cpus: _cpus, ...limits }, ...spec }: ContainerSpec,
  { rootPath, seccomp }: Pick<OciConfigInputs, 'rootPath' | 'seccomp'>,
): object {
  const pathOf = (type: string): { path: string } => ({ path: `${guestPaths.namespaces}/${type}` });
  const sharedMemory: BindMount = {
    source: guestPaths.sharedMemory,
    destination: '/dev/shm',
    readOnly: false,
    noExec: true,
  };
  const inGuest: ContainerSpec = {
    ...spec,
    limits,
    cgroupPath: guestPaths.cgroup,
    networkNamespace: pathOf('net'),
    ipcNamespace: pathOf('ipc'),
    // A volume at /dev/shm comes later, and covers the task's own.
    mounts: [sharedMemory, ...spec.mounts],
  };
  const config = configJson(inGuest, { host: guest, rootPath, seccomp }) as {
    linux: { namespaces: { type: string }[] };
  };
  const processes = config.linux.namespaces.find(({ type }) => type === 'pid');
  if (processes && spec.sharedProcesses) Object.assign(processes, pathOf('pid'));
  return config;
}
