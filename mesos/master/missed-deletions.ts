/**
 * Finds tasks that were deleted while no Mesos master was the leader. Their frameworks must still get a
 * terminal status update for them.
 *
 * The leading master records on its Lease the Task resourceVersion up to which it has delivered all status
 * updates. The next leader watches Tasks from that version to find the deletions that it missed.
 */
import { Task } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { originOf } from '../tasks/origin.ts';
import type { ClusterCache } from './cluster-cache.ts';
import { trustedTask } from './trusted-objects.ts';

/**
 * Annotation on the Lease of the Mesos masters, set by the leading master. The Task resourceVersion up to which all
 * status updates have been delivered to the frameworks.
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
