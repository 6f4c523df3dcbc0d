/**
 * Formats object ages as kubectl does (`5s`, `3m20s`, `4d2h`), and parses duration flags (`1m30s`, `250ms`).
 */

import { durationError, durationMs, humanDuration } from '../duration.ts';
import { UsageError } from '../usage-error.ts';

/** Formats the time since an RFC 3339 `timestamp`. Returns `<unknown>` if it is missing or invalid. */
export function age(timestamp: string | null | undefined, nowMs: number): string {
  if (!timestamp) return '<unknown>';
  const thenMs = Date.parse(timestamp);
  return Number.isNaN(thenMs) ? '<unknown>' : humanDuration(nowMs - thenMs);
}

/**
 * Parses a duration flag (`30s`, `1m30s`, `1.5h`, or a number of seconds) to milliseconds. Throws UsageError
 * if it is invalid.
 */
export function parseDuration(text: string, flag: string): number {
  const ms = durationMs(text);
  if (ms === undefined) throw new UsageError(`${flag}: ${durationError(text)}`);
  return ms;
}

/**
 * Parses `--timeout` to milliseconds. An unset value or 0 means no timeout (Infinity). Throws UsageError if
 * it is invalid.
 */
export function parseTimeout(text: string | undefined): number {
  return (text === undefined ? 0 : parseDuration(text, '--timeout')) || Number.POSITIVE_INFINITY;
}
