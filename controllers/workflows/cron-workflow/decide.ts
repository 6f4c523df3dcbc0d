/**
 * Decides which workflow a CronWorkflow starts and which it deletes. The schedule logic is the CronJob's; this
 * module adds what backfills need. Pure functions.
 */
import { lastTime, nextTime, scheduleOf } from '../../../api/kinds/jobs/cron-schedule.ts';
import { backfillLabel, scheduledAtAnnotation } from '../../../api/kinds/jobs/job-labels.ts';
import { isFinished } from '../../../api/kinds/jobs/job-state.ts';
import type { Backfill, CronWorkflow, Workflow } from '../../../api/kinds/resources.ts';
import { withStarted } from '../../../api/kinds/workflows/started-ranges.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import {
  type AnyCronJob,
  type CronDecision,
  decideCron,
  outdatedOf,
} from '../../workloads/cron-job/decide.ts';

export interface CronWorkflowState {
  /** The workflows that the CronWorkflow owns, including those that backfills started. */
  runs: readonly Workflow[];
  backfills: readonly Backfill[];
  nowMs: number;
}

export function decideCronWorkflow(
  cron: CronWorkflow,
  { runs, backfills, nowMs }: CronWorkflowState,
): { decision: CronDecision<Workflow>; status: CronWorkflow['status'] } {
  const cronJob = asCronJob(cron);
  const decision = decideCron(cronJob, runs.filter(isScheduledRun), nowMs);
  const byName = new Map(backfills.map((backfill) => [backfill.metadata.name, backfill]));
  const history = runs.filter((run) => !run.metadata.deletionTimestamp && !isUncounted(run, byName));
  return {
    decision: { ...decision, outdated: outdatedOf(cronJob, history) },
    status: statusOf(cron, decision),
  };
}

/** Returns the first and last scheduled time that are missed if the run for `startMs` starts now. */
export function missedBefore(cron: CronWorkflow, startMs: number): { from: string; to: string } | undefined {
  const schedule = scheduleOf(cron);
  const afterMs = Date.parse(
    asCronJob(cron).status.lastScheduleTime ?? cron.metadata.creationTimestamp ?? '',
  );
  const toMs = lastTime(schedule, { afterMs, untilMs: startMs - 1000 });
  if (toMs === undefined) return undefined;
  return { from: timestamp(nextTime(schedule, afterMs) ?? toMs), to: timestamp(toMs) };
}

/** Returns whether the schedule or a manual trigger started the workflow, and not a backfill. */
export function isScheduledRun({ metadata }: Workflow): boolean {
  return metadata.labels?.[backfillLabel] === undefined;
}

/** Presents a CronWorkflow as a CronJob. A time that a backfill has started counts as scheduled. */
export function asCronJob(cron: CronWorkflow): AnyCronJob {
  const { lastFailure, lastScheduleTime, lastSuccessfulTime, startedRanges } = cron.status;
  const since = lastScheduleTime ?? cron.metadata.creationTimestamp ?? '';
  const lastStarted = startedRanges?.at(-1)?.to ?? '';
  const last = lastStarted > since ? lastStarted : lastScheduleTime;
  return {
    ...cron,
    status: {
      ...(last === undefined ? {} : { lastScheduleTime: last }),
      ...(lastSuccessfulTime === undefined ? {} : { lastSuccessfulTime }),
      ...(lastFailure ? { lastFailure: { ...lastFailure, job: lastFailure.workflow } } : {}),
    },
  };
}

/** Returns whether the workflow's backfill has yet to record its result, so that the workflow must not be deleted. */
function isUncounted({ metadata }: Workflow, backfills: ReadonlyMap<string, Backfill>): boolean {
  const backfill = backfills.get(metadata.labels?.[backfillLabel] ?? '');
  if (!backfill || isFinished(backfill)) return false;
  const { active = [], lastScheduleTime = '' } = backfill.status;
  // The cached backfill may not list a workflow that it has just started.
  const isNewer = (metadata.annotations?.[scheduledAtAnnotation] ?? '') > lastScheduleTime;
  return isNewer || active.some(({ name }) => name === metadata.name);
}

function statusOf(
  cron: CronWorkflow,
  { active, times, failure, nextMs, startMs }: CronDecision<Workflow>,
): CronWorkflow['status'] {
  const { author, notifications } = cron.status;
  const { startedRanges, prunedUntil } =
    startMs === undefined ? cron.status : withStarted(cron.status, startMs, scheduleOf(cron));
  const lastFailure = failure && {
    workflow: failure.job,
    time: failure.time,
    reason: failure.reason,
    message: failure.message,
  };
  return {
    ...(active.length === 0
      ? {}
      : { active: active.map(({ metadata: { name, uid = '' } }) => ({ name, uid })) }),
    ...times,
    ...(nextMs === undefined ? {} : { nextScheduleTime: timestamp(nextMs) }),
    ...(lastFailure ? { lastFailure } : {}),
    ...(startedRanges ? { startedRanges } : {}),
    ...(prunedUntil ? { prunedUntil } : {}),
    ...(author ? { author } : {}),
    ...(notifications ? { notifications } : {}),
  };
}
