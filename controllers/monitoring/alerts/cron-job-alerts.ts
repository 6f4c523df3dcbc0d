/** Derives the alerts of a CronJob or CronWorkflow from its status and its remaining runs. Pure functions. */

import { lastRunFailure, missReason } from '../../../api/kinds/health/workloads.ts';
import { nextTime, scheduleOf } from '../../../api/kinds/jobs/cron-schedule.ts';
import { scheduledAtAnnotation } from '../../../api/kinds/jobs/job-labels.ts';
import { isFinished } from '../../../api/kinds/jobs/job-state.ts';
import { runNoun } from '../../../api/kinds/names.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import { NextDeadline } from '../../../lib/next-deadline.ts';
import type { AnyCronJob, ScheduledJob } from '../../workloads/cron-job/decide.ts';
import type { ActiveAlert, AlertState } from './alert-state.ts';

export interface CronJobAlertInput {
  jobs: readonly ScheduledJob[];
  lateAfterSeconds?: number | undefined;
  nowMs: number;
}

export function evaluateCronJobAlerts(
  cronJob: AnyCronJob,
  { jobs, lateAfterSeconds, nowMs }: CronJobAlertInput,
): AlertState {
  const next = new NextDeadline(nowMs);
  const { lastSuccessfulTime = '' } = cronJob.status;
  const activeAlerts: ActiveAlert[] = [
    ...failure(cronJob),
    ...late(cronJob, jobs, { lateAfterSeconds, next }),
  ];
  const isHealthy = activeAlerts.length === 0 && lastSuccessfulTime !== '' && jobs.every(isFinished);
  return { activeAlerts, isHealthy, changesAtMs: next.ms };
}

function failure(cronJob: AnyCronJob): ActiveAlert[] {
  const failed = lastRunFailure(cronJob.status, runNoun(cronJob));
  if (!failed) return [];
  const { reason, message, since } = failed;
  return [
    {
      on: reason === missReason ? 'Late' : 'Failed',
      reason,
      message,
      since,
      job: cronJob.status.lastFailure?.job,
    },
  ];
}

/**
 * Checks one of the CronJob's jobs, and returns a Late alert if that job missed its deadline. The job checked
 * is the oldest unfinished one. If all jobs have finished, it is the most recently scheduled one.
 */
function late(
  cronJob: AnyCronJob,
  jobs: readonly ScheduledJob[],
  { lateAfterSeconds, next }: { lateAfterSeconds: number | undefined; next: NextDeadline },
): ActiveAlert[] {
  const dated = jobs.flatMap((job) => {
    const dueMs = Date.parse(job.metadata.annotations?.[scheduledAtAnnotation] ?? '');
    return Number.isNaN(dueMs) ? [] : [{ job, dueMs }];
  });
  const last = dated.sort((left, right) => right.dueMs - left.dueMs)[0];
  const late = dated.findLast(({ job }) => !isFinished(job)) ?? last;
  if (!late) return [];
  const { job, dueMs } = late;
  const untilMs =
    lateAfterSeconds === undefined
      ? (nextTime(scheduleOf(cronJob), dueMs) ?? Number.POSITIVE_INFINITY)
      : dueMs + lateAfterSeconds * 1000;
  const { completionTime } = job.status;
  const isLate = isFinished(job) ? Date.parse(completionTime ?? '') > untilMs : next.hasPassed(untilMs);
  if (!isLate) return [];
  const { name } = job.metadata;
  const message = `${runNoun(cronJob)} ${name}, scheduled for ${timestamp(dueMs)}, ${isFinished(job) ? `finished late, at ${completionTime}` : 'has not finished yet'}`;
  return [{ on: 'Late', reason: 'NotEndedInTime', message, since: timestamp(untilMs), job: name }];
}
