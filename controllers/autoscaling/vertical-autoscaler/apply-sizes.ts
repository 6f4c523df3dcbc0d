/**
 * Resizes running tasks, or moves them to other nodes, as planned by decide.ts. Each resize or move is an
 * independent API write. If some of the writes fail or are skipped, the next reconcile handles those tasks.
 */
import type { Job, Task } from '../../../api/kinds/resources.ts';
import { hasReason } from '../../../api/meta/api-error.ts';
import type { ReconcileContext } from '../../../client/controller.ts';
import { evictTask } from '../../../client/evict-task.ts';
import { resizeTask } from '../../workloads/job/resize-tasks.ts';
import type { Events } from '../../workloads/kubernetes/owner-events.ts';
import type { SizingPlan } from './decide.ts';

/** The maximum number of resizes per reconcile, since each one causes several writes in the cluster. */
const resizesPerReconcile = 100;
const resizesAtOnce = 10;

export interface Outcome {
  /** The error message, if the API server rejected a resize. */
  refusal?: string;
  isMore: boolean;
}

interface Context {
  client: ReconcileContext['client'];
  events: Events;
}

export async function applySizes(
  job: Job,
  { resizes, move }: SizingPlan,
  context: Context,
): Promise<Outcome> {
  const batch = resizes.slice(0, resizesPerReconcile);
  let refusal: string | undefined;
  let done = 0;
  for (let from = 0; from < batch.length && refusal === undefined; from += resizesAtOnce) {
    const results = await Promise.all(
      batch.slice(from, from + resizesAtOnce).map((one) => resizeTask(one, context.client)),
    );
    refusal = results.find((result) => result.refusal !== undefined)?.refusal;
    done += results.filter(({ isResized }) => isResized).length;
  }
  if (done > 0) {
    const message = `Resized the resource requests of ${done === 1 ? '1 task' : `${done} tasks`} to match measured usage`;
    context.events.record(job, { type: 'Normal', reason: 'Resized', message });
  }
  if (move) await moveTask(job, move, context);
  return {
    ...(refusal === undefined ? {} : { refusal }),
    isMore: refusal === undefined && batch.length < resizes.length,
  };
}

/**
 * Evicts a task so that its replacement starts with the recommended size on a node that has capacity for it.
 */
async function moveTask(job: Job, task: Task, { client, events }: Context): Promise<void> {
  const { name, uid } = task.metadata;
  const why = 'its node lacks capacity for the recommended resources';
  try {
    await evictTask(client, task, { reason: why, preconditions: { uid } });
    const message = `Moving task ${name}: ${why}`;
    events.record(job, { type: 'Normal', reason: 'Moving', message });
  } catch (error) {
    // If a disruption budget blocks the eviction, a later reconcile retries it. If the task was deleted,
    // there is nothing to do.
    if (!hasReason(error, 'TooManyRequests', 'Conflict', 'NotFound')) throw error;
  }
}
