/** How fast a container may read from the node's disk and write to it: of its own group, as runtimes keep no such limits. */
import { diskRate } from '../../api/kinds/tasks/bandwidth.ts';
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import { messageOf } from '../../lib/errors.ts';
import { taskCgroup } from '../hooks/cgroup.ts';
import type { NodeFacts } from '../node/node-facts.ts';
import type { TaskRecord } from '../task/task-record.ts';

/** Resolves with why the limit that the container has is not kept; undefined: it is, or there is none. */
export async function limitDisk(
  node: Pick<NodeFacts, 'cgroups' | 'cgroupParent' | 'disk'>,
  record: Pick<TaskRecord, 'uid'>,
  container: Container,
  cid: string,
): Promise<string | undefined> {
  const rate = diskRate(container);
  if (rate === undefined) return undefined;
  const { cgroups, disk } = node;
  if (!cgroups || disk === undefined)
    return `container ${container.name} uses the disk without a limit: the node has none that could be limited`;
  try {
    await cgroups.limitDisk(`${taskCgroup(node, record)}/${cid}`, disk, rate);
    return undefined;
  } catch (error) {
    return `container ${container.name} uses the disk without a limit: ${messageOf(error)}`;
  }
}
