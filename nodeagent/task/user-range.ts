/** Allocates host UID and GID ranges for tasks' user namespaces. Does no I/O. */
import { createHash } from 'node:crypto';
import type { TaskSpec } from '../../api/kinds/tasks/task.ts';
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import type { ContainerRoot, UserRange } from '../runtime/runtime.ts';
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

type UserNamespaceSpec = Pick<TaskSpec, 'hostUsers' | 'hostNetwork' | 'containers' | 'securityContext'>;

/**
 * Reports whether a container should run in a user namespace, on a node that supports them. The result is
 * false if the container uses the host's files, devices or privileged ports. These need privileges on the
 * host, which root in a user namespace does not have. For example, it cannot bind port 80 on the host
 * network.
 */
export function usesUserNamespace(
  { hostUsers, hostNetwork = true, containers, securityContext: common = {} }: UserNamespaceSpec,
  { securityContext = {} }: Pick<Container, 'securityContext'>,
  { root, user }: { root: ContainerRoot; user: { uid: number; gid: number } },
): boolean {
  if (root.from !== 'image' || securityContext.privileged) return false;
  if (hostUsers !== undefined) return !hostUsers;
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
