/**
 * Decides which job a CronJob starts, which jobs it deletes, and what its status is at a given time. Pure
 * functions. A CronWorkflow uses the same decisions, with workflows in the place of jobs.
 *
 * A CronJob can miss scheduled times while it is suspended, while the controller is down, or while its
 * previous job is still running. If it missed several, it starts a job only for the latest time. The status
 * records that time, so the job is not started again even after it has been deleted.
 */
import { missReason } from '../../../api/kinds/health/workloads.ts';
import { lastTime, nextTime, runNameAt, scheduleOf } from '../../../api/kinds/jobs/cron-schedule.ts';
import { isFinished } from '../../../api/kinds/jobs/job-state.ts';
import { runNoun } from '../../../api/kinds/names.ts';
import type { BatchCronJob } from '../../../api/kinds/resources.ts';
import { type Condition, conditionOf, isConditionTrue } from '../../../api/meta/conditions.ts';
import { type KubeObject, timestamp } from '../../../api/meta/object-meta.ts';

/** The fields that a gantry.dev CronJob and a batch/v1 CronJob have in common. */
export interface AnyCronJob extends KubeObject {
  spec: Omit<BatchCronJob['spec'], 'jobTemplate'>;
  status: Omit<BatchCronJob['status'], 'active'> & { lastFailure?: CronJobFailure };
}

/** Describes a scheduled job that failed or was never started. */
interface CronJobFailure {
  job: string;
  time: string;
  reason: string;
  message: string;
}

/** A job that a CronJob created. */
export interface ScheduledJob extends KubeObject {
  status: { conditions?: Condition[]; completionTime?: string };
}

export interface CronDecision<J extends ScheduledJob> {
  /**
   * Set if a job should start now. The value is the job's scheduled start time, in milliseconds since the
   * epoch.
   */
  startMs?: number;
  /** The reason why a job that is due is not being started. Unset if no job is skipped. */
  skipped?: { reason: typeof missReason | 'JobAlreadyActive'; message: string; dueMs: number };
  /** Running jobs to delete before the new job starts (concurrencyPolicy Replace). */
  replaced: readonly J[];
  /** Finished jobs that exceed the history limits and should be deleted. */
  outdated: readonly J[];
  /** The unfinished jobs, before this decision starts or deletes any. */
  active: readonly J[];
  /**
   * The CronJob's last schedule time and last success time, before the controller starts or deletes any jobs
   * in this reconcile.
   */
  times: Pick<AnyCronJob['status'], 'lastScheduleTime' | 'lastSuccessfulTime'>;
  /** The most recent job that failed or missed its starting deadline, if any. */
  failure?: CronJobFailure;
  /** The time when the next job is due, in milliseconds since the epoch. */
  nextMs?: number;
}

/** Decides what to do for a CronJob at `nowMs`. `jobs` are the jobs that the CronJob owns. */
export function decideCron<J extends ScheduledJob>(
  cronJob: AnyCronJob,
  jobs: readonly J[],
  nowMs: number,
): CronDecision<J> {
  const { spec, status } = cronJob;
  const current = jobs.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  const active = current.filter((job) => !isFinished(job));
  const nextMs = spec.suspend ? undefined : nextTime(scheduleOf(cronJob), nowMs);
  const due = whatIsDue(cronJob, current, nowMs);
  const failure = lastFailure(cronJob, current, due.skipped);
  return {
    ...due,
    outdated: outdatedOf(cronJob, current),
    active,
    times: {
      ...(status.lastScheduleTime === undefined ? {} : { lastScheduleTime: status.lastScheduleTime }),
      ...lastSuccess(status, current),
    },
    ...(failure ? { failure } : {}),
    ...(nextMs === undefined ? {} : { nextMs }),
  };
}

function whatIsDue<J extends ScheduledJob>(
  cronJob: AnyCronJob,
  jobs: readonly J[],
  nowMs: number,
): Pick<CronDecision<J>, 'startMs' | 'skipped' | 'replaced'> {
  const { metadata, spec, status } = cronJob;
  const afterMs = Date.parse(status.lastScheduleTime ?? metadata.creationTimestamp ?? '') || 0;
  const dueMs = spec.suspend ? undefined : lastTime(scheduleOf(cronJob), { afterMs, untilMs: nowMs });
  if (dueMs === undefined) return { replaced: [] };
  // If a job for this scheduled time already exists, do not start another. The cached CronJob status may not
  // show that job yet.
  if (jobs.some((job) => job.metadata.name === runNameAt(cronJob, dueMs))) return { replaced: [] };
  const active = jobs.filter((job) => !isFinished(job));
  const { startingDeadlineSeconds = Number.POSITIVE_INFINITY, concurrencyPolicy } = spec;
  const when = timestamp(dueMs);
  const noun = runNoun(cronJob);
  if (nowMs - dueMs > startingDeadlineSeconds * 1000) {
    const message = `skipped the ${noun} scheduled for ${when}: it was not started within ${startingDeadlineSeconds} s (startingDeadlineSeconds)`;
    return { replaced: [], skipped: { reason: missReason, message, dueMs } };
  }
  if (concurrencyPolicy === 'Forbid' && active.length > 0) {
    const message = `the ${noun} scheduled for ${when} is waiting for ${noun} ${active[0]?.metadata.name} to finish (concurrencyPolicy is Forbid)`;
    return { replaced: [], skipped: { reason: 'JobAlreadyActive', message, dueMs } };
  }
  return { startMs: dueMs, replaced: concurrencyPolicy === 'Replace' ? active : [] };
}

/** Returns the finished jobs that exceed the history limits. */
export function outdatedOf<J extends ScheduledJob>({ spec }: AnyCronJob, jobs: readonly J[]): J[] {
  const beyond = (type: 'Complete' | 'Failed', limit: number): J[] =>
    jobs
      .filter(({ status }) => isConditionTrue(status.conditions, type))
      .sort((left, right) => endOf(right) - endOf(left) || laterFirst(left, right))
      .slice(limit);
  return [
    ...beyond('Complete', spec.successfulJobsHistoryLimit),
    ...beyond('Failed', spec.failedJobsHistoryLimit),
  ];
}

/**
 * Sorts jobs newest first by the scheduled time in their names. Used as a tiebreaker when two jobs finish in
 * the same second.
 */
function laterFirst({ metadata: left }: ScheduledJob, { metadata: right }: ScheduledJob): number {
  return right.name.localeCompare(left.name, 'en', { numeric: true });
}

function lastSuccess(
  { lastSuccessfulTime }: AnyCronJob['status'],
  jobs: readonly ScheduledJob[],
): Pick<AnyCronJob['status'], 'lastSuccessfulTime'> {
  const ends = jobs.filter(({ status }) => isConditionTrue(status.conditions, 'Complete')).map(endOf);
  const lastMs = Math.max(Date.parse(lastSuccessfulTime ?? '') || 0, ...ends);
  return lastMs === 0 ? {} : { lastSuccessfulTime: timestamp(lastMs) };
}

function lastFailure(
  cronJob: AnyCronJob,
  jobs: readonly ScheduledJob[],
  skipped: CronDecision<ScheduledJob>['skipped'],
): CronJobFailure | undefined {
  const failed = jobs.flatMap(({ metadata: { name: job }, status }): CronJobFailure[] => {
    const condition = conditionOf(status.conditions, 'Failed');
    if (condition?.status !== 'True') return [];
    const { lastTransitionTime: time = '', reason = 'Failed', message = '' } = condition;
    return [{ job, time, reason, message }];
  });
  const missed: CronJobFailure[] =
    skipped?.reason === missReason
      ? [{ ...skipped, job: runNameAt(cronJob, skipped.dueMs), time: timestamp(skipped.dueMs) }]
      : [];
  const known = cronJob.status.lastFailure;
  return [...(known ? [known] : []), ...failed, ...missed]
    .map(({ job, time, reason, message }) => ({ job, time, reason, message }))
    .reduce<CronJobFailure | undefined>(
      (last, next) => (last && last.time >= next.time ? last : next),
      undefined,
    );
}

/**
 * Returns the time when a job finished. A failed batch/v1 Job has no completionTime, so its Failed condition
 * is used instead.
 */
function endOf({ status: { completionTime, conditions } }: ScheduledJob): number {
  return Date.parse(completionTime ?? conditionOf(conditions, 'Failed')?.lastTransitionTime ?? '') || 0;
}
