/**
 * Limits a container's disk read and write bandwidth. Container runtimes do not set this limit, so the agent
 * writes it directly to the container's cgroup.
 */
import { diskRate } from '../../api/kinds/tasks/bandwidth.ts';
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import { messageOf } from '../../lib/errors.ts';
import { containerCgroup } from '../hooks/cgroup.ts';
import type { NodeFacts } from '../node/node-facts.ts';
import type { TaskRecord } from '../task/task-record.ts';

/**
 * Applies the container's disk bandwidth limit. Returns a warning message if the limit cannot be enforced.
 * Returns undefined if the limit was applied, or if the container has no limit.
 */
export async function limitDisk(
  node: Pick<NodeFacts, 'cgroups' | 'cgroupParent' | 'disk' | 'isRootless'>,
  record: Pick<TaskRecord, 'uid' | 'task'>,
  container: Container,
  cid: string,
): Promise<string | undefined> {
  const rate = diskRate(container);
  if (rate === undefined) return undefined;
  const { cgroups, disk } = node;
  if (!cgroups || disk === undefined)
    return `the disk bandwidth limit of container ${container.name} is not enforced: the node ${node.isRootless ? 'is rootless' : 'has no block device that supports I/O limits'}`;
  try {
    await cgroups.limitDisk(containerCgroup(node, record, cid), disk, rate);
    return undefined;
  } catch (error) {
    return `the disk bandwidth limit of container ${container.name} is not enforced: ${messageOf(error)}`;
  }
}
