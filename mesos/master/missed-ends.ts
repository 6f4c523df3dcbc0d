/**
 * Tasks that were removed while no master led: their schedulers are to hear what became of them. Each master notes on its
 * lease up to where it has told all, and the next one asks the API server's history for what was deleted since.
 */
import { Task } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { originOf } from '../tasks/origin.ts';
import type { Cell } from './cell.ts';
import { trustedTask } from './trusted-objects.ts';

/** On the lease: a version of tasks. */
export const toldUntilAnnotation = 'gantry.dev/mesos-told-until';

/** The history itself comes at once; this is how long it is listened for more. */
const timeoutSeconds = 1;

/** As they were last. None when that version is too old, or nobody noted one. */
export async function missedEnds(
  { client, cell }: { client: Client; cell: Cell },
  resourceVersion: string | undefined,
): Promise<Task[]> {
  if (!resourceVersion || resourceVersion === cell.tasks.resourceVersion) return [];
  const missed: Task[] = [];
  try {
    for await (const event of client.watch(Task, { resourceVersion, timeoutSeconds })) {
      if (event.type !== 'DELETED') continue;
      const task = trustedTask(event.object, cell.namespace);
      if (!originOf(task)) continue;
      const now = cell.tasks.cache.get(keyOf(task));
      if (now?.metadata.uid !== task.metadata.uid) missed.push(task);
    }
  } catch (error) {
    if (!hasReason(error, 'Expired', 'Gone')) throw error;
  }
  return missed;
}
