/**
 * The queue forecast controller. It writes the position and estimated start of waiting jobs to `status.waiting`,
 * which the job controller removes when the job is no longer queued.
 *
 * Nothing depends on a forecast, so the controller reads only caches. It is separate from the queue controller,
 * so that its writes never hold up an admission.
 */
import { Job, PriorityClass, Queue, Task } from '../../../../api/kinds/resources.ts';
import { undefinedIf } from '../../../../api/meta/api-error.ts';
import type { Client } from '../../../../client/client.ts';
import {
  controller,
  type Predicate,
  type ReconcileContext,
  type Result,
} from '../../../../client/controller.ts';
import { whenItCounts } from '../reconcile.ts';
import { decideForecasts, type Forecast, isWaiting } from './decide.ts';

const all = (): string[] => ['forecasts'];
const gatherMs = 2000;
/** Bounds the load on the API server when many jobs are submitted at once. */
const writesPerPass = 200;
/** Recompute periodically, because a task that runs longer than expected changes estimates without an event. */
const refreshMs = 60_000;

const whenItMoves: Predicate<Job> = (change) =>
  whenItCounts(change) || (change.type === 'updated' && isWaiting(change.old) !== isWaiting(change.object));

export const queueForecastController = controller(Queue)
  .when(() => false)
  .watches(Queue, all)
  .watches(Job, all, whenItMoves)
  .reads(Task)
  .reads(PriorityClass)
  .options({ name: 'queue-forecast', concurrency: 1, gatherMs })
  .reconcileKey((_key, context) => reconcileForecasts(context));

async function reconcileForecasts({ cache, client, clock }: ReconcileContext): Promise<Result | undefined> {
  const jobs = cache(Job)
    .list()
    .filter(({ spec }) => spec.queue !== undefined);
  if (!jobs.some(isWaiting)) return undefined;
  const forecasts = decideForecasts({
    queues: cache(Queue).list(),
    jobs,
    priorityClasses: cache(PriorityClass).list(),
    tasksOf: (job) => cache(Task).ownedBy(job),
    nowMs: clock.now(),
  });
  let isDone = forecasts.length <= writesPerPass;
  for (const forecast of forecasts.slice(0, writesPerPass))
    if (!(await write(forecast, client))) isDone = false;
  return { requeueAfterMs: isDone ? refreshMs : gatherMs };
}

/** Returns false if the job has changed since it was cached. */
async function write({ job, waiting }: Forecast, client: Client): Promise<boolean> {
  const { waiting: _old, ...status } = job.status;
  const updated = { ...job, status: waiting ? { ...status, waiting } : status };
  return (await client.updateStatus(Job, updated).catch(undefinedIf('Conflict', 'NotFound'))) !== undefined;
}
