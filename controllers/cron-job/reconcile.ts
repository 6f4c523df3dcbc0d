/**
 * The CronJob controllers, one for gantry.dev and one for batch/v1. They start jobs on schedule and delete
 * old finished jobs.
 */
import { isDeepStrictEqual } from 'node:util';
import { cronJobDraft } from '../../api/kinds/jobs/cron-job-draft.ts';
import { isFinished } from '../../api/kinds/jobs/job-state.ts';
import { BatchCronJob, BatchJob, CronJob, Job, type Resource } from '../../api/kinds/resources.ts';
import { batchJobDraft } from '../../api/kinds/workloads/batch-job-draft.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { type KubeObject, timestamp } from '../../api/meta/object-meta.ts';
import type { Draft } from '../../client/client.ts';
import {
  type ControllerDefinition,
  controller,
  type Predicate,
  type ReconcileContext,
  type Result,
} from '../../client/controller.ts';
import { messageOf } from '../../lib/errors.ts';
import { isWritten } from '../ignoring-changes.ts';
import { deleteJob } from '../job/act.ts';
import { type AnyCronJob, type CronDecision, decideCron, jobNameAt, type ScheduledJob } from './decide.ts';

/**
 * The maximum delay between reconciles. It is bounded because the system clock may be adjusted during a long
 * wait.
 */
const longestWaitMs = 600_000;

/**
 * Describes one CronJob kind: the kind of Job that it creates, how to build those Jobs, and how to build the
 * CronJob's status.
 */
interface CronJobKind<C extends AnyCronJob, J extends ScheduledJob> {
  name: string;
  cronJobs: Resource<C>;
  jobs: Resource<J>;
  /** Builds the job to create for a scheduled time. The caller sets the name. */
  draftOf: (cronJob: C, scheduledMs: number) => Draft<J>;
  statusOf: (decision: CronDecision<J>, before: C['status']) => C['status'];
}

export const cronJobController = controllerOf<CronJob, Job>({
  name: 'cron-job',
  cronJobs: CronJob,
  jobs: Job,
  draftOf: cronJobDraft,
  statusOf: ({ active, times, failure, nextMs }, { notifications }) => ({
    ...(active.length === 0
      ? {}
      : { active: active.map(({ metadata: { name, uid = '' } }) => ({ name, uid })) }),
    ...times,
    ...(nextMs === undefined ? {} : { nextScheduleTime: timestamp(nextMs) }),
    ...(failure ? { lastFailure: failure } : {}),
    ...(notifications ? { notifications } : {}),
  }),
});

export const batchCronJobController = controllerOf<BatchCronJob, BatchJob>({
  name: 'batch-cron-job',
  cronJobs: BatchCronJob,
  jobs: BatchJob,
  draftOf: batchJobDraft,
  statusOf: ({ active, times }) => ({
    ...(active.length === 0 ? {} : { active: active.map(referenceTo) }),
    ...times,
  }),
});

function referenceTo({ apiVersion, kind, metadata: { name, namespace = '', uid = '' } }: BatchJob) {
  return { apiVersion, kind, name, namespace, uid };
}

function controllerOf<C extends AnyCronJob, J extends ScheduledJob>(
  pair: CronJobKind<C, J>,
): ControllerDefinition {
  /**
   * Filters out job updates that only report pod progress. A CronJob only needs to know when a job finishes.
   */
  const whenJobFinishes: Predicate<J> = (change) =>
    change.type !== 'updated' || isFinished(change.old) !== isFinished(change.object);
  return controller(pair.cronJobs)
    .owns(pair.jobs, whenJobFinishes)
    .options({ name: pair.name })
    .reconcile((cronJob, context) => reconcileCron(cronJob, context, pair));
}

type Context = Pick<ReconcileContext, 'cache' | 'client' | 'clock' | 'events'>;

async function reconcileCron<C extends AnyCronJob, J extends ScheduledJob>(
  cronJob: C,
  context: Context,
  pair: CronJobKind<C, J>,
): Promise<Result | undefined> {
  const { cache, client, clock, events } = context;
  if (cronJob.metadata.deletionTimestamp !== undefined) return undefined;
  const nowMs = clock.now();
  const decision = decideCron(cronJob, cache(pair.jobs).ownedBy(cronJob), nowMs);
  const { startMs, skipped, replaced, outdated, nextMs } = decision;
  const status = pair.statusOf(decision, cronJob.status);
  if (skipped) {
    const { reason, message } = skipped;
    events.record(cronJob, { type: 'Warning', reason, message });
  }
  for (const job of replaced) await deleteJob(job, client, pair.jobs);
  if (startMs !== undefined) await start({ ...cronJob, status }, startMs, { ...context, pair });
  else if (!isDeepStrictEqual(status, cronJob.status)) {
    const write = () => client.updateStatus(pair.cronJobs, { ...cronJob, status });
    if (!(await isWritten(write))) return undefined;
  }
  // Delete old jobs only after the status is written, so that the last failure is recorded before its job is
  // deleted.
  for (const job of outdated) await deleteJob(job, client, pair.jobs);
  return nextMs === undefined ? undefined : { requeueAfterMs: Math.min(nextMs - nowMs, longestWaitMs) };
}

/** Creates the job and updates lastScheduleTime in one transaction, so that no scheduled run starts twice. */
async function start<C extends AnyCronJob, J extends ScheduledJob>(
  cronJob: C,
  scheduledMs: number,
  { client, events, pair }: Context & { pair: CronJobKind<C, J> },
): Promise<void> {
  const name = jobNameAt(cronJob, scheduledMs);
  const draft = pair.draftOf(cronJob, scheduledMs);
  const status = { ...cronJob.status, lastScheduleTime: timestamp(scheduledMs) };
  const object = { ...cronJob, status };
  try {
    await client.transact([
      { verb: 'update', resource: pair.cronJobs as Resource<KubeObject>, object, subresource: 'status' },
      {
        verb: 'create',
        resource: pair.jobs as Resource<KubeObject>,
        draft: { ...draft, metadata: { ...draft.metadata, name } } as Draft<KubeObject>,
      },
    ]);
    events.record(cronJob, { type: 'Normal', reason: 'SuccessfulCreate', message: `started job ${name}` });
  } catch (error) {
    if (!hasReason(error, 'Conflict'))
      events.record(cronJob, { type: 'Warning', reason: 'FailedCreate', message: messageOf(error) });
    throw error;
  }
}
