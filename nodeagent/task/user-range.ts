/** Allocates host UID and GID ranges for tasks' user namespaces. Does no I/O. */
import { createHash } from 'node:crypto';
import { allCapabilities, capabilityName } from '../../api/kinds/tasks/capabilities-and-signals.ts';
import { sysctlNamespace } from '../../api/kinds/tasks/sysctls.ts';
import type { TaskSpec } from '../../api/kinds/tasks/task.ts';
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import type { Volume } from '../../api/kinds/tasks/task-volumes.ts';
import type { ContainerRoot, UserRange } from '../runtime/runtime.ts';
import { findPlugin } from '../volumes/plugins/volume-plugins.ts';
import type { TaskRecord } from './task-record.ts';

const rangeSize = 65_536;
/**
 * The index of the first user ID range that tasks may use. Lower ranges are left for the host's own users and
 * their subordinate IDs (/etc/subuid).
 */
const firstSlot = 16;
/**
 * The number of user ID ranges available to tasks. The last range ends at 2³¹, because
 * net.ipv4.ping_group_range cannot include higher IDs.
 */
const slots = 32_768 - firstSlot;

/**
 * Finds an unused range of host user IDs for a task's user namespace, and returns the first ID of that range.
 * The search starts at a hash of the task's UID, so the result is deterministic.
 */
export function freeUserBase(uid: string, taken: ReadonlySet<number>): number {
  const start = createHash('sha256').update(uid).digest().readUInt32BE(0);
  for (let tries = 0; tries < slots; tries++) {
    const base = (firstSlot + ((start + tries) % slots)) * rangeSize;
    if (!taken.has(base)) return base;
  }
  throw new Error('no free user ID range is left on the node for a user namespace');
}

type Holder = Pick<TaskRecord, 'uid' | 'userRange'>;

/**
 * Returns the range of user IDs that is assigned to the task, and allocates the range on first use. The
 * task's containers, network and volumes all share this range. `tasks` lists all tasks on the node.
 */
export function userRangeOf(record: Holder, tasks: () => readonly Holder[]): UserRange {
  const taken = (): Set<number> => new Set(tasks().flatMap(({ userRange }) => userRange?.base ?? []));
  record.userRange ??= { base: freeUserBase(record.uid, taken()) };
  return record.userRange;
}

type UserNamespaceSpec = Pick<
  TaskSpec,
  | 'hostUsers'
  | 'hostNetwork'
  | 'hostPID'
  | 'hostIPC'
  | 'containers'
  | 'securityContext'
  | 'volumes'
  | 'claimVolumes'
>;
type UserNamespaceContainer = Pick<Container, 'securityContext' | 'volumeMounts'>;

/** The capabilities that the kernel honours only in the node's user namespace. */
const nodeCapabilities: readonly string[] = [
  allCapabilities,
  'AUDIT_CONTROL',
  'AUDIT_READ',
  'BPF',
  'IPC_LOCK',
  'LINUX_IMMUTABLE',
  'PERFMON',
  'SYSLOG',
  'SYS_BOOT',
  'SYS_MODULE',
  'SYS_NICE',
  'SYS_RAWIO',
  'SYS_RESOURCE',
  'SYS_TIME',
  'WAKE_ALARM',
];
/** The capabilities that have no effect on the node's network from inside a user namespace. */
const networkCapabilities: readonly string[] = ['NET_ADMIN', 'NET_RAW'];

/**
 * Reports whether a container should run in a user namespace, on a node that supports them. The result is
 * false if the container uses the host's files, processes, devices or privileged ports. These need privileges
 * on the host, which root in a user namespace does not have. For example, it cannot bind port 80 on the host
 * network.
 */
export function usesUserNamespace(
  spec: UserNamespaceSpec,
  container: UserNamespaceContainer,
  { root, user }: { root: ContainerRoot; user: { uid: number; gid: number } },
): boolean {
  const { hostUsers, hostNetwork = true, containers, securityContext: common = {} } = spec;
  if (root.from !== 'image' || container.securityContext?.privileged) return false;
  if (hostUsers !== undefined) return !hostUsers;
  if (needsHostUsers(spec, container)) return false;
  const ports = containers.flatMap((container) => container.ports ?? []);
  const isPrivileged = (port = 0): boolean => port > 0 && port < 1024;
  const isLow = ports.some(
    ({ hostPort, containerPort }) => isPrivileged(hostPort) || isPrivileged(containerPort),
  );
  const { fsGroup = 0, supplementalGroups = [] } = common;
  return (
    !(isLow && hostNetwork) &&
    [user.uid, user.gid, fsGroup, ...supplementalGroups].every((id) => id < rangeSize)
  );
}

/**
 * Reports whether a task's virtual machine should run in a user namespace. Privileges inside the guest do not matter,
 * but virtiofsd must be able to reach the task's volumes, and to give files to its users.
 */
export function machineUsesUserNamespace(spec: TaskSpec): boolean {
  const { hostUsers, containers, initContainers = [], volumes = [], securityContext: common = {} } = spec;
  if (hostUsers !== undefined) return !hostUsers;
  const ids = [
    common,
    ...[...initContainers, ...containers].map(({ securityContext = {} }) => securityContext),
  ]
    .flatMap(({ runAsUser = 0, runAsGroup = 0 }) => [runAsUser, runAsGroup])
    .concat(common.fsGroup ?? [], common.supplementalGroups ?? []);
  return ids.every((id) => id < rangeSize) && !volumes.some((volume) => isNodeMount(volume, spec));
}

function isNodeMount(volume: Volume, spec: UserNamespaceSpec): boolean {
  return findPlugin(volume)?.plugin.needsHostUsers(volume, spec) ?? false;
}

/** Reports whether the container asks for access to the node that would not work in a user namespace. */
function needsHostUsers(
  spec: UserNamespaceSpec,
  { volumeMounts = [], securityContext }: UserNamespaceContainer,
): boolean {
  const { hostPID, hostIPC, hostNetwork = true, volumes = [], securityContext: common } = spec;
  if (hostPID || hostIPC) return true;
  const usesNodeMounts = volumeMounts.some(
    ({ name, mountPropagation = 'None' }) =>
      mountPropagation !== 'None' ||
      volumes.some((volume) => volume.name === name && isNodeMount(volume, spec)),
  );
  const added = (securityContext?.capabilities?.add ?? []).map(capabilityName);
  return (
    usesNodeMounts ||
    added.some(
      (name) => nodeCapabilities.includes(name) || (hostNetwork && networkCapabilities.includes(name)),
    ) ||
    // Only recent kernels allow IPC sysctls to be set from within a user namespace.
    (common?.sysctls ?? []).some(({ name = '' }) => sysctlNamespace(name) === 'ipc')
  );
}
