/**
 * Moments of the past as people say them, in the time of this machine: `6h` ago, `02:00`, `yesterday`, `monday 18:04`,
 * `2026-12-24 02:00`, or RFC 3339.
 */
import { durationMs } from '../../lib/duration.ts';
import { UsageError } from '../../lib/usage-error.ts';

const weekdays = ['sunday', 'monday', 'tuesday', 'wednesday', 'thursday', 'friday', 'saturday'];

/** Milliseconds since 1970. A time of day alone is the last one that has been. Throws UsageError. */
export function parseMoment(text: string, flag: string, nowMs: number): number {
  const ms = /^\d+$/.test(text) ? undefined : durationMs(text);
  if (ms !== undefined) return nowMs - ms;
  if (text === 'now') return nowMs;
  const isFull = /^\d{4}-\d\d-\d\d[T ]/i.test(text);
  const found = dayMoment(text.trim().toLowerCase(), nowMs) ?? (isFull ? Date.parse(text) : Number.NaN);
  if (!Number.isNaN(found)) return found;
  throw new UsageError(
    `${flag}: ${JSON.stringify(text)} is no moment such as 6h, 02:00, yesterday, "monday 18:04" or 2026-12-24T02:00:00Z`,
  );
}

function dayMoment(text: string, nowMs: number): number | undefined {
  const [, day, hours, minutes, seconds = '0'] =
    /^(?:([a-z]+|\d{4}-\d\d-\d\d)(?:\s+|$))?(?:(\d{1,2}):(\d\d)(?::(\d\d))?)?$/.exec(text) ?? [];
  if (day === undefined && hours === undefined) return undefined;
  const date = startOf(day, nowMs);
  if (!date || Number(hours ?? 0) > 23 || Number(minutes ?? 0) > 59) return undefined;
  date.setHours(Number(hours ?? 0), Number(minutes ?? 0), Number(seconds));
  if (day === undefined && date.getTime() > nowMs) date.setDate(date.getDate() - 1);
  return date.getTime();
}

/** Undefined: there is no such day. */
function startOf(day: string | undefined, nowMs: number): Date | undefined {
  const date = new Date(nowMs);
  date.setHours(0, 0, 0, 0);
  if (day === undefined || day === 'today') return date;
  if (/^\d/.test(day)) return new Date(`${day}T00:00:00`);
  const at = weekdays.indexOf(day);
  if (day !== 'yesterday' && at < 0) return undefined;
  const daysAgo = day === 'yesterday' ? 1 : (date.getDay() - at + 7) % 7 || 7;
  date.setDate(date.getDate() - daysAgo);
  return date;
}
