/**
 * Computes when a CronJob or CronWorkflow is due, in any time zone. A schedule is a five-field cron expression with
 * Kubernetes semantics, a macro such as `@daily`, or an interval such as `@every 90m`.
 *
 * A daylight saving change can skip or repeat the scheduled time of day. If the time is skipped, the job runs
 * right after the change. If the time is repeated, the job runs only once. Schedules that repeat every few
 * minutes or hours keep their interval.
 */
import { Cron } from 'croner';
import { sumDurationMs } from '../../../lib/duration.ts';
import { tryOrUndefined } from '../../../lib/errors.ts';
import { Memo } from '../../../lib/memo.ts';
import type { KubeObject } from '../../meta/object-meta.ts';

export interface Schedule {
  schedule: string;
  /** An IANA time zone name. Defaults to UTC. */
  timeZone?: string;
  /**
   * The time from which `@every` intervals are counted, in milliseconds since the epoch. Defaults to the
   * epoch.
   */
  sinceMs?: number;
}

interface ScheduledObject extends KubeObject {
  spec: Omit<Schedule, 'sinceMs'>;
}

const fields = 'minute, hour, day of the month, month and day of the week';
const parsed = new Memo<string, Cron>(1000);
const dateFormats = new Memo<string, Intl.DateTimeFormat>(100);

const matchesDates = new Memo<string, boolean>(1000);

/** The result is remembered, because the search for a date such as February 30 takes a tenth of a second. */
function hasDates({ schedule }: Pick<Schedule, 'schedule'>): boolean {
  return matchesDates.get(schedule, () => cronOf({ schedule }).nextRun(new Date(Date.UTC(2000, 0))) !== null);
}

/**
 * Returns the first scheduled time after `afterMs`, in milliseconds since the epoch, or undefined if there is
 * none. Throws if the schedule is invalid.
 */
export function nextTime(schedule: Schedule, afterMs: number): number | undefined {
  const everyMs = intervalOf(schedule);
  if (everyMs !== undefined) return lastTick(schedule, everyMs, afterMs) + everyMs;
  if (!hasDates(schedule)) return undefined;
  return cronOf(schedule).nextRun(new Date(afterMs))?.getTime();
}

/**
 * Returns the latest scheduled time that is after `afterMs` and not after `untilMs`, or undefined if there is
 * none.
 */
export function lastTime(
  schedule: Schedule,
  { afterMs, untilMs }: { afterMs: number; untilMs: number },
): number | undefined {
  const everyMs = intervalOf(schedule);
  if (everyMs !== undefined) {
    const lastMs = lastTick(schedule, everyMs, untilMs);
    return lastMs > afterMs ? lastMs : undefined;
  }
  if (!hasDates(schedule)) return undefined;
  const [last] = cronOf(schedule).previousRuns(1, new Date(untilMs + 1));
  return last && last.getTime() > afterMs ? last.getTime() : undefined;
}

/** Returns the schedule of a CronJob or CronWorkflow. */
export function scheduleOf({
  metadata,
  spec: { schedule, timeZone },
}: ScheduledObject): Schedule & { sinceMs: number } {
  const sinceMs = Date.parse(metadata.creationTimestamp ?? '') || 0;
  return { schedule, ...(timeZone === undefined ? {} : { timeZone }), sinceMs };
}

/**
 * Returns the name of the job or workflow for a scheduled time. The name is deterministic, so a second attempt
 * to start the same run finds that it already exists.
 */
export function runNameAt({ metadata }: KubeObject, scheduledMs: number): string {
  return `${metadata.name}-${Math.floor(scheduledMs / 60_000)}`;
}

/** Returns the date, such as `2026-12-01`, that the schedule's time zone has at the time `ms`. */
export function dateAt({ timeZone = 'UTC' }: Pick<Schedule, 'timeZone'>, ms: number): string {
  const format = dateFormats.get(
    timeZone,
    () => new Intl.DateTimeFormat('en', { timeZone, year: 'numeric', month: '2-digit', day: '2-digit' }),
  );
  const parts = new Map(format.formatToParts(ms).map(({ type, value }) => [type, value]));
  return `${parts.get('year')}-${parts.get('month')}-${parts.get('day')}`;
}

/** A schedule that lists every minute, hour and day has about 400 characters. */
const maxScheduleLength = 1000;

export const neverDue = 'does not match any date, so the job would never run';

/** `stored` is the object's schedule before an update, which may stay however long it is. */
export function scheduleProblem(schedule: string, stored?: string): string | undefined {
  if (schedule.length > maxScheduleLength && schedule !== stored)
    return `must have at most ${maxScheduleLength} characters`;
  if (intervalOf({ schedule }) !== undefined) return undefined;
  if (/^(?:CRON_)?TZ=/.test(schedule)) return 'must not contain TZ or CRON_TZ; set spec.timeZone instead';
  if (schedule.startsWith('@every'))
    return 'must have an interval in d, h, m or s after @every, such as @every 1h30m or @every 7d';
  if (!schedule.startsWith('@') && schedule.trim().split(/\s+/).length !== 5)
    return `must have five fields (${fields}), or be one of @hourly, @daily, @weekly, @monthly, @yearly or an interval such as @every 1h30m`;
  try {
    cronOf({ schedule });
  } catch (error) {
    return (error as Error).message.replace('CronPattern: ', '');
  }
  return hasDates({ schedule }) ? undefined : neverDue;
}

export function timeZoneProblem(timeZone: string): string | undefined {
  if (tryOrUndefined(() => new Intl.DateTimeFormat('en', { timeZone }))) return undefined;
  return 'is not a valid IANA time zone name; expected a name such as Europe/Berlin';
}

/**
 * Returns the interval of an `@every` schedule in milliseconds, or undefined for other schedules. The minimum
 * is one minute, because jobs are named after their scheduled minute.
 */
function intervalOf({ schedule }: Schedule): number | undefined {
  const [, written] = /^@every\s+((?:\d+(?:\.\d*)?(?:ms|[dhms]))+)$/.exec(schedule) ?? [];
  if (written === undefined) return undefined;
  return Math.max(60_000, Math.round(sumDurationMs(written) / 1000) * 1000);
}

/**
 * Returns the latest scheduled time of an `@every` schedule at or before `untilMs`. The scheduled times are
 * `sinceMs` plus a multiple of `everyMs`.
 */
function lastTick({ sinceMs = 0 }: Schedule, everyMs: number, untilMs: number): number {
  return sinceMs + Math.floor((untilMs - sinceMs) / everyMs) * everyMs;
}

const lastOfField = [59, 23, 31, 12, 6];

/**
 * Expands a step with only a start value into an explicit range. For example, `5/15` in the minute field
 * becomes `5-59/15`.
 */
function expandStepRanges(schedule: string): string {
  const written = schedule.trim().split(/\s+/);
  return written
    .map((field, at) =>
      field.replaceAll(/(^|,)(\w+)\//g, (_all, before, first) => `${before}${first}-${lastOfField[at]}/`),
    )
    .join(' ');
}

function cronOf({ schedule, timeZone = 'UTC' }: Schedule): Cron {
  const text = schedule.startsWith('@') ? schedule : expandStepRanges(schedule.replaceAll('?', '*'));
  return parsed.get(JSON.stringify([text, timeZone]), () => {
    return new Cron(text, { timezone: timeZone, mode: '5-part', fixedTimeRule: 'no-wildcard' });
  });
}
