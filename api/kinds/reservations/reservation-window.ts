/**
 * Computes and validates the time window of a Reservation. A window starts immediately, spans two timestamps,
 * or repeats daily. Pure functions.
 */
import type { Cause } from '../../meta/api-error.ts';
import { lastTime, nextTime, timeZoneProblem } from '../jobs/cron-schedule.ts';

export interface WindowSpec {
  from?: string;
  until?: string;
  timeZone?: string;
}

/** A time interval, in milliseconds since the epoch. A missing start or end is represented as infinity. */
export interface Window {
  fromMs: number;
  untilMs: number;
}

export const expectedTime = 'a timestamp such as 2027-01-31T02:00:00Z or a time of day such as "02:00"';

const timeOfDay = /^([01]?\d|2[0-3]):([0-5]\d)$/;
const timestampPattern = /^\d{4}-\d\d-\d\dT\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d)$/i;
const dayMs = 86_400_000;

/**
 * Returns the window that contains `nowMs`, or else the next one. Returns undefined if the last window has
 * passed. A window includes `fromMs` and excludes `untilMs`.
 */
export function currentOrNextWindow(spec: WindowSpec, nowMs: number): Window | undefined {
  if (isDaily(spec)) return dailyWindow(spec, nowMs);
  const fromMs = spec.from === undefined ? Number.NEGATIVE_INFINITY : Date.parse(spec.from);
  const untilMs = spec.until === undefined ? Number.POSITIVE_INFINITY : Date.parse(spec.until);
  return untilMs > nowMs ? { fromMs, untilMs } : undefined;
}

export function isDaily({ from, until }: WindowSpec): boolean {
  return from !== undefined && until !== undefined && timeOfDay.test(from) && timeOfDay.test(until);
}

function dailyWindow({ from = '', until = '', timeZone }: WindowSpec, nowMs: number): Window | undefined {
  const zone = timeZone === undefined ? {} : { timeZone };
  const [begin, end] = [from, until].map((time) => ({ ...zone, schedule: scheduleOf(time) })) as [
    Daily,
    Daily,
  ];
  // Look back two days for the most recent start of the Reservation's daily window. Looking back 24 hours is
  // not enough, because a day can have 25 hours when daylight saving time ends.
  const begunMs = lastTime(begin, { afterMs: nowMs - 2 * dayMs, untilMs: nowMs });
  const endMs = begunMs === undefined ? undefined : nextTime(end, begunMs);
  if (begunMs !== undefined && endMs !== undefined && endMs > nowMs)
    return { fromMs: begunMs, untilMs: endMs };
  const fromMs = nextTime(begin, nowMs);
  const untilMs = fromMs === undefined ? undefined : nextTime(end, fromMs);
  return fromMs === undefined || untilMs === undefined ? undefined : { fromMs, untilMs };
}

interface Daily {
  schedule: string;
  timeZone?: string;
}

function scheduleOf(time: string): string {
  const [hour, minute] = time.split(':').map(Number);
  return `${minute} ${hour} * * *`;
}

export function windowCauses(spec: WindowSpec): Cause[] {
  const { from, until, timeZone } = spec;
  const problems = (['from', 'until'] as const).flatMap((field): Cause[] => {
    const value = spec[field];
    if (
      value === undefined ||
      timeOfDay.test(value) ||
      (timestampPattern.test(value) && !Number.isNaN(Date.parse(value)))
    )
      return [];
    const message = `${JSON.stringify(value)} is not a valid time; expected ${expectedTime}`;
    return [{ field: `spec.${field}`, message }];
  });
  const zone = timeZone === undefined ? undefined : timeZoneProblem(timeZone);
  if (zone) problems.push({ field: 'spec.timeZone', message: `${JSON.stringify(timeZone)} ${zone}` });
  if (problems.length > 0) return problems;
  const daily = [from, until].filter((value) => value !== undefined && timeOfDay.test(value)).length;
  if (daily === 1)
    return [
      {
        field: 'spec.until',
        message: 'for a daily reservation, both `from` and `until` must be times of day, such as 02:00',
      },
    ];
  if (from === undefined || until === undefined) return [];
  if (daily === 2 ? scheduleOf(from) === scheduleOf(until) : Date.parse(until) <= Date.parse(from))
    return [{ field: 'spec.until', message: 'must be after `from`' }];
  return [];
}
