/**
 * A record tells by the wall clock until when something is waited for, because that outlives the agent. When somebody
 * sets that clock, these times move along: back-off and grace are as long as they were meant to be.
 */
import type { Clock } from '../../lib/clock.ts';
import { longestDelayMs } from './restart-policy.ts';
import type { TaskRecord } from './task-record.ts';

/** Less is drift, which nobody notices. */
const leastJumpMs = 1000;

export class ClockChanges {
  readonly #record: TaskRecord;
  readonly #clock: Clock;
  /** How far the wall clock is ahead of the one that nobody can set; undefined before the first look. */
  #aheadMs: number | undefined;

  constructor(record: TaskRecord, clock: Clock) {
    this.#record = record;
    this.#clock = clock;
  }

  /** To be called before the record's times are compared with the clock, and before new ones are added. */
  follow(): void {
    const nowMs = this.#clock.now();
    const aheadMs = Math.round(nowMs - this.#clock.monotonicMs());
    const jumpMs = aheadMs - (this.#aheadMs ?? aheadMs);
    if (this.#aheadMs !== undefined && Math.abs(jumpMs) < leastJumpMs) return;
    this.#aheadMs = aheadMs;
    moveTimes(this.#record, jumpMs, nowMs);
  }
}

/** What was set while no agent ran is not known: then nothing is waited for longer than it can have been meant. */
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
