/** Durations as kubectl writes them (`5s`, `3m20s`, `4d2h`) and reads them (`1m30s`, `250ms`). */

import { durationError, durationMs, humanDuration } from '../duration.ts';
import { UsageError } from '../usage-error.ts';

/** Time since `timestamp` (RFC 3339); `<unknown>` when there is none. */
export function age(timestamp: string | null | undefined, nowMs: number): string {
  if (!timestamp) return '<unknown>';
  const thenMs = Date.parse(timestamp);
  return Number.isNaN(thenMs) ? '<unknown>' : humanDuration(nowMs - thenMs);
}

/** `30s`, `1m30s`, `1.5h`, or a bare number of seconds; milliseconds. Throws UsageError. */
export function parseDuration(text: string, flag: string): number {
  const ms = durationMs(text);
  if (ms === undefined) throw new UsageError(`${flag}: ${durationError(text)}`);
  return ms;
}

/** `--timeout`, in milliseconds: without one, and with 0 as in kubectl, a command waits for ever. Throws UsageError. */
export function parseTimeout(text: string | undefined): number {
  return (text === undefined ? 0 : parseDuration(text, '--timeout')) || Number.POSITIVE_INFINITY;
}
