/**
 * Checks and sets a task's sysctls. The agent sets those of the network namespace, which it creates. The
 * container runtime sets those of the IPC namespace, and all of a virtual machine.
 */
import { dottedSysctl, isSafeSysctl, sysctlFile, sysctlNamespace } from '../../api/kinds/tasks/sysctls.ts';
import { runsContainers } from '../node/node-facts.ts';
import { highestId } from '../rootless.ts';
import { userRangeSize } from '../runtime/oci/id-mapping.ts';
import type { UserRange } from '../runtime/runtime.ts';
import { tryStartCommand } from '../start-command.ts';
import type { Start, StartHook } from './hook.ts';

/** Fails the task, as the kubelet does, if it sets a sysctl that this node does not allow. */
export const allowedSysctlsHook: StartHook = async (start) => {
  for (const { name = '' } of start.record.task.spec.securityContext?.sysctls ?? []) {
    const problem = sysctlProblem(dottedSysctl(name), start);
    if (problem)
      return { reason: 'SysctlForbidden', message: `cannot set sysctl ${name}: ${problem}`, isFinal: true };
  }
  return undefined;
};

function sysctlProblem(name: string, { node, record }: Start): string | undefined {
  const { hostNetwork = true, hostIPC } = record.task.spec;
  const namespace = sysctlNamespace(name);
  if (!runsContainers(node)) return `node ${node.name} does not isolate tasks (--driver=unconfined)`;
  if (!namespace) return 'it applies to the whole node; set it on the node, or from a privileged container';
  if (namespace === 'network' && hostNetwork)
    return "the task uses the node's network; set hostNetwork: false";
  if (namespace === 'ipc' && hostIPC) return "the task uses the node's IPC namespace (hostIPC)";
  const matches = (pattern: string): boolean =>
    pattern.endsWith('*') ? name.startsWith(pattern.slice(0, -1)) : name === pattern;
  if (isSafeSysctl(name) || node.allowedUnsafeSysctls?.some(matches)) return undefined;
  return `it is unsafe, and the agent of node ${node.name} does not list it in --allowed-unsafe-sysctls`;
}

/** Must run after the hooks that set up the network and user namespaces. */
export const sysctlsHook: StartHook = async ({ record, spec }) => {
  const { networkNamespace, userRange } = spec;
  for (const { name: given = '', value = '' } of record.task.spec.securityContext?.sysctls ?? []) {
    const name = dottedSysctl(given);
    if (spec.machine || sysctlNamespace(name) === 'ipc') spec.sysctls = { ...spec.sysctls, [name]: value };
    else if (networkNamespace) {
      const input = `${name === 'net.ipv4.ping_group_range' ? hostGroupRange(value, userRange) : value}\n`;
      const command = [`--net=${networkNamespace.path}`, 'tee', sysctlFile(name)];
      const { exitCode, stderr } = await tryStartCommand('nsenter', command, { input });
      if (exitCode === 0) continue;
      const message = `cannot set sysctl ${given} to ${JSON.stringify(value)}: ${stderr.trim().split(': ').at(-1)}`;
      return { reason: 'CreateContainerConfigError', message };
    }
  }
  return undefined;
};

/** Converts a range of the container's group IDs to the node's. A range beyond the container's IDs is kept. */
function hostGroupRange(value: string, userRange: UserRange | undefined): string {
  const ids = /^\s*(\d+)\s+(\d+)\s*$/.exec(value)?.slice(1).map(Number);
  // The kernel refuses a range that ends beyond the IDs of a rootless node.
  if (ids && ids[0]! <= highestId && ids[1]! > highestId) return `${ids[0]} ${highestId}`;
  if (!userRange || !ids?.every((id) => id < userRangeSize)) return value;
  return ids.map((id) => userRange.base + id).join(' ');
}
