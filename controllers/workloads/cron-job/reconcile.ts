/**
 * The CronJob controllers, one for gantry.dev and one for batch/v1. They start jobs on schedule and delete
 * old finished jobs.
 */
import { cronJobDraft } from '../../../api/kinds/jobs/cron-job-draft.ts';
import { BatchCronJob, BatchJob, CronJob, Job } from '../../../api/kinds/resources.ts';
import { batchJobDraft } from '../../../api/kinds/workloads/batch-job-draft.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import { type ControllerDefinition, controller } from '../../../client/controller.ts';
import { actOnSchedule, type CronKind, whenRunFinishes } from './act.ts';
import { type AnyCronJob, type CronDecision, decideCron, type ScheduledJob } from './decide.ts';

/** Describes one CronJob kind: the Jobs that it creates, and how to build its status. */
interface CronJobKind<C extends AnyCronJob, J extends ScheduledJob> extends CronKind<C, J> {
  name: string;
  statusOf: (decision: CronDecision<J>, before: C['status']) => C['status'];
}

export const cronJobController = controllerOf<CronJob, Job>({
  name: 'cron-job',
  schedules: CronJob,
  runs: Job,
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
  schedules: BatchCronJob,
  runs: BatchJob,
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
  kind: CronJobKind<C, J>,
): ControllerDefinition {
  return controller(kind.schedules)
    .owns(kind.runs, whenRunFinishes)
    .options({ name: kind.name })
    .reconcile(async (cronJob, context) => {
      if (cronJob.metadata.deletionTimestamp !== undefined) return undefined;
      const decision = decideCron(cronJob, context.cache(kind.runs).ownedBy(cronJob), context.clock.now());
      return actOnSchedule(
        cronJob,
        { kind, decision, status: kind.statusOf(decision, cronJob.status) },
        context,
      );
    });
}
