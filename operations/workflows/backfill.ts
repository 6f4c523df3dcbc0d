/** Plans and creates a Backfill. The controller does the work, so the caller need not stay connected. */
import { dateAt, nextTime, type Schedule, scheduleOf } from '../../api/kinds/jobs/cron-schedule.ts';
import { Backfill, type CronWorkflow } from '../../api/kinds/resources.ts';
import { hasStarted, isPruned, prunedMessage } from '../../api/kinds/workflows/started-ranges.ts';
import { ownerReference, timestamp } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { UsageError } from '../../lib/usage-error.ts';

export interface BackfillRange {
  /** An RFC 3339 time, or a date, which means the start of that day in the schedule's time zone. */
  from: string;
  /** An RFC 3339 time, or a date, which means the end of that day in the schedule's time zone. */
  to: string;
}

export interface BackfillPlan extends BackfillRange {
  /** Whether the requested range ended in the future, and was cut off at the current time. */
  isShortened: boolean;
  times: { time: string; date: string; hasRun: boolean }[];
}

/** A range with more scheduled times than this probably has a mistyped date. */
const maxTimes = 10_000;
const dayMs = 86_400_000;

/** Lists the scheduled times in a range, up to `nowMs`. Throws UsageError if it is invalid or has none. */
export function planBackfill(
  cron: CronWorkflow,
  range: BackfillRange & { rerun: boolean },
  nowMs: number,
): BackfillPlan {
  const schedule = scheduleOf(cron);
  const fromMs = spanOf(range.from, schedule).startMs;
  const { endMs } = spanOf(range.to, schedule);
  if (endMs < fromMs) throw new UsageError(`the range ends (${range.to}) before it starts (${range.from})`);
  if (fromMs > nowMs)
    throw new UsageError(`the range starts in the future (${range.from}); a backfill runs past times`);
  const toMs = Math.min(endMs, nowMs);
  const times: BackfillPlan['times'] = [];
  for (let ms = nextTime(schedule, fromMs - 1); ms !== undefined && ms <= toMs; ms = nextTime(schedule, ms)) {
    if (times.length === maxTimes)
      throw new UsageError(
        `the range has more than ${maxTimes} scheduled times; end it before ${timestamp(ms)}, and create another backfill for the rest`,
      );
    const hasRun = hasStarted(cron.status, ms, schedule);
    if (!hasRun && !range.rerun && isPruned(cron.status, ms))
      throw new UsageError(prunedMessage(cron.status));
    times.push({ time: timestamp(ms), date: dateAt(schedule, ms), hasRun });
  }
  const [from, to] = [timestamp(fromMs), timestamp(toMs)];
  if (times.length === 0)
    throw new UsageError(`the schedule "${schedule.schedule}" has no time from ${from} to ${to}`);
  return { from, to, isShortened: endMs > nowMs, times };
}

/** Creates the Backfill. The CronWorkflow owns it, so that it is deleted with the CronWorkflow. */
export function createBackfill(
  client: Client,
  cron: CronWorkflow,
  spec: Omit<Backfill['spec'], 'cronWorkflowName'>,
): Promise<Backfill> {
  const { name, namespace } = cron.metadata;
  const metadata = { namespace, generateName: `${name}-`, ownerReferences: [ownerReference(cron)] };
  const draft = { metadata, spec: { cronWorkflowName: name, ...spec } };
  return client.create(Backfill, draft, { fieldManager: 'gantry' });
}

/** Returns the first and last second of a date or time. */
function spanOf(text: string, schedule: Schedule): { startMs: number; endMs: number } {
  const [, date = '', time] =
    /^(\d{4}-\d\d-\d\d)(T\d\d:\d\d(?::\d\d)?(?:Z|[+-]\d\d:\d\d))?$/.exec(text) ?? [];
  const midnightMs = Date.parse(date);
  const ms = Date.parse(text);
  // Date.parse accepts days that the month does not have, such as February 30.
  if (!(ms >= dayMs) || !(midnightMs >= 0) || !timestamp(midnightMs).startsWith(date))
    throw new UsageError(
      `invalid time ${JSON.stringify(text)}; expected a date such as 2026-11-01, or a time such as 2026-11-01T06:00:00Z`,
    );
  if (time !== undefined) return { startMs: ms, endMs: ms };
  return {
    startMs: startOfDay(midnightMs, schedule),
    endMs: startOfDay(midnightMs + dayMs, schedule) - 1000,
  };
}

/**
 * Takes the UTC date of `midnightMs`, and returns when that date begins in the schedule's time zone. Uses a binary
 * search, because a daylight saving change can skip midnight.
 */
function startOfDay(midnightMs: number, schedule: Schedule): number {
  const date = timestamp(midnightMs).slice(0, 10);
  let [before, within] = [midnightMs - dayMs, midnightMs + dayMs];
  while (within - before > 1) {
    const middle = Math.floor((before + within) / 2);
    if (dateAt(schedule, middle) < date) before = middle;
    else within = middle;
  }
  return within;
}
