/**
 * Adjusts a task's deadlines when the system clock is changed. The deadlines are stored as wall-clock times,
 * so that they survive agent restarts. Without the adjustment, a clock change would lengthen or shorten
 * backoffs and grace periods.
 */
import type { Clock } from '../../lib/clock.ts';
import { longestDelayMs } from './restart-policy.ts';
import type { TaskRecord } from './task-record.ts';

/**
 * The smallest change of the system clock that counts as a jump. Smaller changes are treated as drift and
 * ignored.
 */
const leastJumpMs = 1000;

export class ClockChanges {
  readonly #record: TaskRecord;
  readonly #clock: Clock;
  /** The offset of the wall clock from the monotonic clock. Undefined before the first check. */
  #aheadMs: number | undefined;

  constructor(record: TaskRecord, clock: Clock) {
    this.#record = record;
    this.#clock = clock;
  }

  /**
   * If the system clock has been changed, shifts the timestamps in the task's record to match. Call before
   * comparing those timestamps with the clock, and before storing new ones.
   */
  follow(): void {
    const nowMs = this.#clock.now();
    const aheadMs = Math.round(nowMs - this.#clock.monotonicMs());
    const jumpMs = aheadMs - (this.#aheadMs ?? aheadMs);
    if (this.#aheadMs !== undefined && Math.abs(jumpMs) < leastJumpMs) return;
    this.#aheadMs = aheadMs;
    moveTimes(this.#record, jumpMs, nowMs);
  }
}

/**
 * Shifts the timestamps in the agent's saved state of a task by `byMs`. Also caps any timestamp that is too
 * far in the future. The cap is needed because the clock may have changed by an unknown amount while the
 * agent was down.
 */
function moveTimes({ stop, containers }: TaskRecord, byMs: number, nowMs: number): void {
  const past = (atMs: number): number => Math.min(atMs + byMs, nowMs);
  if (stop) stop.sinceMs = past(stop.sinceMs);
  for (const { life } of containers) {
    if (life.state === 'waiting') life.retryAtMs = Math.min(life.retryAtMs + byMs, nowMs + longestDelayMs);
    if (life.state === 'ended' && life.knownSinceMs !== undefined)
      life.knownSinceMs = past(life.knownSinceMs);
    if (life.state !== 'running') continue;
    if (life.stop) life.stop.sinceMs = past(life.stop.sinceMs);
    if (life.signalledAtMs !== undefined) life.signalledAtMs = past(life.signalledAtMs);
  }
}
