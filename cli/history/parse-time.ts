/**
 * Parses human-readable past times in the local time zone: `6h` (ago), `02:00`, `yesterday`, `monday 18:04`,
 * `2026-12-24 02:00`, or RFC 3339.
 */
import { durationMs } from '../../lib/duration.ts';
import { UsageError } from '../../lib/usage-error.ts';

const weekdays = ['sunday', 'monday', 'tuesday', 'wednesday', 'thursday', 'friday', 'saturday'];

/**
 * Parses a time into milliseconds since the Unix epoch. A time of day without a date means its most recent
 * occurrence. Throws UsageError if the text is invalid.
 */
export function parsePastTime(text: string, flag: string, nowMs: number): number {
  const ms = /^\d+$/.test(text) ? undefined : durationMs(text);
  if (ms !== undefined) return nowMs - ms;
  if (text === 'now') return nowMs;
  const isFull = /^\d{4}-\d\d-\d\d[T ]/i.test(text);
  const found = parseTimeOfDay(text.trim().toLowerCase(), nowMs) ?? (isFull ? Date.parse(text) : Number.NaN);
  if (!Number.isNaN(found)) return found;
  throw new UsageError(
    `${flag}: invalid time ${JSON.stringify(text)}; expected a value such as 6h, 02:00, yesterday, "monday 18:04" or 2026-12-24T02:00:00Z`,
  );
}

function parseTimeOfDay(text: string, nowMs: number): number | undefined {
  const [, day, hours, minutes, seconds = '0'] =
    /^(?:([a-z]+|\d{4}-\d\d-\d\d)(?:\s+|$))?(?:(\d{1,2}):(\d\d)(?::(\d\d))?)?$/.exec(text) ?? [];
  if (day === undefined && hours === undefined) return undefined;
  const date = startOf(day, nowMs);
  if (!date || Number(hours ?? 0) > 23 || Number(minutes ?? 0) > 59) return undefined;
  date.setHours(Number(hours ?? 0), Number(minutes ?? 0), Number(seconds));
  if (day === undefined && date.getTime() > nowMs) date.setDate(date.getDate() - 1);
  return date.getTime();
}

/** Returns local midnight at the start of the named day, or undefined if the name is not recognized. */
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
