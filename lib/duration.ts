/**
 * Formats durations as kubectl does (`5s`, `3m20s`, `4d2h`), and parses durations such as `1m30s`, `1.5h` and
 * `250ms`.
 */
import { sumBy } from './sum.ts';

const minute = 60;
const hour = 60 * minute;
const day = 24 * hour;
const year = 365 * day;

/**
 * Formats a duration like apimachinery's duration.HumanDuration: at most two units, and only one when the
 * value is large.
 */
export function humanDuration(ms: number): string {
  const seconds = Math.trunc(ms / 1000);
  // Tolerate slight clock skew, which can make an age negative.
  if (Number.isNaN(seconds) || seconds < -1) return '<invalid>';
  if (seconds < 0) return '0s';
  if (seconds < 2 * minute) return `${seconds}s`;
  if (seconds < 10 * minute) return twoUnits(seconds, minute, 'm', 1, 's');
  if (seconds < 3 * hour) return `${Math.floor(seconds / minute)}m`;
  if (seconds < 8 * hour) return twoUnits(seconds, hour, 'h', minute, 'm');
  if (seconds < 2 * day) return `${Math.floor(seconds / hour)}h`;
  if (seconds < 8 * day) return twoUnits(seconds, day, 'd', hour, 'h');
  if (seconds < 2 * year) return `${Math.floor(seconds / day)}d`;
  if (seconds < 8 * year) return twoUnits(seconds, year, 'y', day, 'd');
  return `${Math.floor(seconds / year)}y`;
}

function twoUnits(
  seconds: number,
  large: number,
  largeName: string,
  small: number,
  smallName: string,
): string {
  const rest = Math.floor((seconds % large) / small);
  return `${Math.floor(seconds / large)}${largeName}${rest === 0 ? '' : `${rest}${smallName}`}`;
}

const unitMs: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  μs: 1e-3,
  ms: 1,
  s: 1000,
  m: minute * 1000,
  h: hour * 1000,
  d: day * 1000,
};
/** A term never starts after a digit. Otherwise, a long number without a unit would take quadratic time. */
const term = /(?<!\d)(\d+(?:\.\d*)?|\.\d+)(ns|us|µs|μs|ms|s|m|h|d)/g;

/**
 * Returns the total milliseconds of a duration such as `1h30m`. Ignores any text that is not a number with a
 * unit, so the caller must validate the syntax.
 */
export function sumDurationMs(text: string): number {
  return sumBy([...text.matchAll(term)], ([, amount, unit = '']) => Number(amount) * (unitMs[unit] ?? 0));
}

function isTerms(text: string): boolean {
  return text !== '' && text.replace(term, '') === '';
}

/**
 * Parses an unsigned Go duration into milliseconds. Days are not allowed, and every value except 0 needs a
 * unit. Returns undefined if the text is invalid.
 */
export function goDurationMs(text: string): number | undefined {
  return text === '0' || (isTerms(text) && !text.includes('d')) ? sumDurationMs(text) : undefined;
}

/**
 * Parses a duration into milliseconds. Accepts Go's units and `d` for days; a bare number means seconds.
 * Returns undefined if the text is invalid.
 */
export function durationMs(text: string): number | undefined {
  if (/^\d+$/.test(text)) return Number(text) * 1000;
  return isTerms(text) ? sumDurationMs(text) : undefined;
}

/** Returns a validation message if `text` is not a duration or exceeds `mostMs`, and otherwise undefined. */
export function durationError(text: string, mostMs = Number.POSITIVE_INFINITY): string | undefined {
  const ms = durationMs(text);
  if (ms === undefined)
    return `${JSON.stringify(text)} is not a duration; expected a value such as 30s, 5m or 1h30m`;
  return ms > mostMs ? `must be no more than ${mostMs / 3_600_000}h` : undefined;
}
