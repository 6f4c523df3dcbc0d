/** Keeps the waits that controllers record in a status at their length when a wrong clock is corrected. */
import { timestamp } from '../../api/meta/object-meta.ts';
import { isFromWrongClock } from '../../lib/next-deadline.ts';

/**
 * Returns the start time of a wait that a controller records in a status: the stored one, or else the current time.
 * The wait starts again if the stored time lies far in the future. A clock that was ahead recorded that time, and the
 * wait would otherwise grow by the clock's error.
 */
export function waitStart(stored: string | undefined, nowMs: number): string {
  return stored && !isFromWrongClock(Date.parse(stored), nowMs) ? stored : timestamp(nowMs);
}
