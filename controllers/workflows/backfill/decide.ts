/**
 * Decides which scheduled times a backfill starts or skips next, and computes its status. Pure functions.
 *
 * The CronWorkflow's `status.startedRanges` records which times have had a run. The existing workflows cannot show
 * this, because history limits delete them.
 */
import { shortHash } from '../../../api/kinds/alerts/receiver.ts';
import { nextTime, runNameAt, scheduleOf } from '../../../api/kinds/jobs/cron-schedule.ts';
import { scheduledAtAnnotation } from '../../../api/kinds/jobs/job-labels.ts';
import { isFinished } from '../../../api/kinds/jobs/job-state.ts';
import type { Backfill, CronWorkflow, Workflow } from '../../../api/kinds/resources.ts';
import { jsonBytes } from '../../../api/kinds/workflows/run-size.ts';
import {
  hasStarted,
  isPruned,
  prunedMessage,
  type StartedRecord,
  withStarted,
} from '../../../api/kinds/workflows/started-ranges.ts';
import { type Condition, isConditionTrue, withCondition } from '../../../api/meta/conditions.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';

type Status = Backfill['status'];
export type BackfillRun = NonNullable<Status['active']>[number];

export type Obstacle = Required<Pick<Condition, 'reason' | 'message'>>;

export interface BackfillState {
  cron: CronWorkflow;
  /** The CronWorkflow's workflows. An active workflow of the backfill that is not listed has been deleted. */
  runs: readonly Workflow[];
  nowMs: number;
}

export interface BackfillDecision {
  start: BackfillRun[];
  /** The backfill's status once the workflows in `start` exist. */
  status: Status;
  /** The CronWorkflow's record of started times, including those in `start`. */
  record: StartedRecord;
  /** Why the backfill cannot continue, if it cannot. */
  obstacle?: Obstacle;
  /** The next scheduled time, if the backfill waits for it to become due. */
  dueMs?: number;
}

/** With `maxSkips`, bounds the work of one decision, so that a long time range cannot block other controllers. */
const maxStarts = 20;
/** The workflows of one decision are created in one request, which must stay within the API server's limits. */
const maxStartBytes = 256 * 1024;
const maxSkips = 100;
const maxFailedTimes = 100;

export function decideBackfill(backfill: Backfill, state: BackfillState): BackfillDecision {
  const { cron, runs, nowMs } = state;
  const { spec } = backfill;
  const schedule = scheduleOf(cron);
  const status = withResults(backfill.status, runs);
  const existing = new Set(runs.map(({ metadata }) => metadata.name));
  const running = new Set(
    runs
      .filter((run) => !isFinished(run))
      .map(({ metadata }) => metadata.annotations?.[scheduledAtAnnotation]),
  );
  const start: BackfillRun[] = [];
  const fitting = Math.ceil(maxStartBytes / jsonBytes(cron.spec));
  const free = Math.min(maxStarts, fitting, spec.parallelism - (status.active?.length ?? 0));
  let record: StartedRecord = cron.status;
  let skips = 0;
  let dueMs = firstTimeLeft(backfill, cron, status);
  while (dueMs !== undefined && dueMs <= nowMs && skips < maxSkips) {
    const scheduledTime = timestamp(dueMs);
    const name = spec.rerun ? rerunName(backfill, scheduledTime) : runNameAt(cron, dueMs);
    if (!spec.rerun && (hasStarted(record, dueMs, schedule) || existing.has(name))) skips++;
    else if (start.length >= free || (spec.rerun ? running.has(scheduledTime) : isPruned(record, dueMs)))
      break;
    else {
      start.push({ name, scheduledTime });
      record = withStarted(record, dueMs, schedule);
    }
    status.lastScheduleTime = scheduledTime;
    dueMs = firstTimeLeft(backfill, cron, status);
  }
  if (skips > 0) status.skipped = (status.skipped ?? 0) + skips;
  if (start.length > 0) status.active = [...(status.active ?? []), ...start];
  const isOver = dueMs === undefined && status.active === undefined;
  const isUnknown = !spec.rerun && dueMs !== undefined && isPruned(record, dueMs);
  return {
    start,
    record,
    ...(isUnknown ? { obstacle: { reason: 'RecordPruned', message: prunedMessage(record) } } : {}),
    status: isOver ? finished(status, nowMs) : { ...status, phase: 'Running' },
    ...(dueMs !== undefined && dueMs > nowMs ? { dueMs } : {}),
  };
}

/** Returns the status with a condition that says why the backfill cannot start workflows. */
export function blocked(status: Status, why: Obstacle, nowMs: number): Status {
  const condition = { type: 'Blocked', status: 'True', ...why } as const;
  return { ...status, conditions: withCondition(status.conditions ?? [], condition, nowMs) };
}

export function backfillCounts({ succeeded = 0, failed = 0, deleted, skipped }: Status): string {
  return [
    `${succeeded} succeeded, ${failed} failed`,
    deleted && `${deleted} deleted with an unknown result`,
    skipped && `${skipped} skipped because they already had a run`,
  ]
    .filter(Boolean)
    .join(', ');
}

function firstTimeLeft(
  { spec }: Backfill,
  cron: CronWorkflow,
  { lastScheduleTime }: Status,
): number | undefined {
  const afterMs = lastScheduleTime === undefined ? Date.parse(spec.from) - 1 : Date.parse(lastScheduleTime);
  const ms = nextTime(scheduleOf(cron), afterMs);
  return ms !== undefined && ms <= Date.parse(spec.to) ? ms : undefined;
}

/**
 * Returns the name of a rerun. The earlier run may still exist, so the name differs from that run's name. Both
 * names have the same length.
 */
function rerunName({ metadata, spec }: Backfill, scheduledTime: string): string {
  return `${spec.cronWorkflowName}-${shortHash([metadata.uid, scheduledTime]).slice(0, 8)}`;
}

/** Moves the workflows that have ended from `active` to the counters, and drops the Blocked condition. */
function withResults({ active = [], conditions: _, ...before }: Status, runs: readonly Workflow[]): Status {
  const status: Status = before;
  const byName = new Map(runs.map((run) => [run.metadata.name, run]));
  for (const entry of active) {
    const run = byName.get(entry.name);
    if (run && !isFinished(run)) status.active = [...(status.active ?? []), entry];
    else if (isConditionTrue(run?.status.conditions, 'Complete'))
      status.succeeded = (status.succeeded ?? 0) + 1;
    else {
      const counter = run ? 'failed' : 'deleted';
      status[counter] = (status[counter] ?? 0) + 1;
      status.failedTimes = [...(status.failedTimes ?? []), entry.scheduledTime].slice(0, maxFailedTimes);
    }
  }
  return status;
}

function finished(status: Status, nowMs: number): Status {
  const phase = status.failedTimes ? 'Failed' : 'Complete';
  const message = status.lastScheduleTime ? backfillCounts(status) : 'the schedule has no time in this range';
  const condition = { type: phase, status: 'True', reason: 'RunsEnded', message } as const;
  return {
    ...status,
    phase,
    completionTime: timestamp(nowMs),
    conditions: withCondition([], condition, nowMs),
  };
}
