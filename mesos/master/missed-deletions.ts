/**
 * Finds tasks that were deleted while no master was the leader, so that their frameworks' schedulers still
 * get a terminal status update. The leader stores a Task resourceVersion on its Lease. All status updates up
 * to that version have been delivered. The next leader finds the missed deletions by starting a watch at that
 * version.
 */
import { Task } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { originOf } from '../tasks/origin.ts';
import type { ClusterCache } from './cluster-cache.ts';
import { trustedTask } from './trusted-objects.ts';

/**
 * The Lease annotation that records the master's progress in sending task status updates. Its value is a Task
 * resourceVersion: all updates up to that version have been delivered.
 */
export const deliveredVersionAnnotation = 'gantry.dev/mesos-told-until';

/**
 * The timeout of the watch that replays past task deletions. Past events arrive immediately, so a short
 * timeout is enough.
 */
const timeoutSeconds = 1;

/**
 * Returns the last state of each Mesos framework task that was deleted after `resourceVersion`. Returns an
 * empty list if `resourceVersion` is unset or has expired.
 */
export async function missedDeletions(
  { client, cluster }: { client: Client; cluster: ClusterCache },
  resourceVersion: string | undefined,
): Promise<Task[]> {
  if (!resourceVersion || resourceVersion === cluster.tasks.resourceVersion) return [];
  const missed: Task[] = [];
  try {
    for await (const event of client.watch(Task, { resourceVersion, timeoutSeconds })) {
      if (event.type !== 'DELETED') continue;
      const task = trustedTask(event.object, cluster.namespace);
      if (!originOf(task)) continue;
      const now = cluster.tasks.cache.get(keyOf(task));
      if (now?.metadata.uid !== task.metadata.uid) missed.push(task);
    }
  } catch (error) {
    if (!hasReason(error, 'Expired', 'Gone')) throw error;
  }
  return missed;
}
