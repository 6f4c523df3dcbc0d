/**
 * Implements `idleAfter: Auto` for one node pool. It records how long each drop in the number of needed machines has
 * lasted, and chooses the idle time that would have cost least over the recent drops (design 0021).
 */
import { sumBy } from '../../lib/sum.ts';

const longestMs = 600_000;
const candidatesMs = Array.from({ length: 21 }, (_, at) => (at * longestMs) / 20);
const halfLifeMs = 2 * 3_600_000;
const defaultJoinSeconds = 90;
/** Provisioning a released machine again costs its join time twice: the machine is paid for, and tasks wait. */
const joinCostFactor = 2;

export class LearnedIdleTime {
  /** For each candidate, the time that machines would have been idle, and how many would have been provisioned again. */
  readonly #scores = candidatesMs.map((afterMs) => ({ afterMs, idleMs: 0, misses: 0 }));
  /** One time for each machine that the pool has stopped needing, oldest first. */
  readonly #dropsMs: number[] = [];
  #last: { needed: number; atMs: number } | undefined;

  /** Records how many machines the pool needs now, including those that it is provisioning. */
  observe(needed: number, nowMs: number): void {
    const last = this.#last ?? { needed, atMs: nowMs };
    this.#last = { needed, atMs: nowMs };
    const drops = this.#dropsMs;
    for (let count = last.needed; count > needed; count--) drops.push(nowMs);
    const returned = drops.splice(Math.max(0, drops.length - Math.max(0, needed - last.needed)));
    const expired = drops.splice(0, drops.findLastIndex((atMs) => nowMs - atMs > longestMs) + 1);
    const gapsMs = [...returned, ...expired].map((atMs) => nowMs - atMs);
    const kept = 0.5 ** ((nowMs - last.atMs) / halfLifeMs);
    for (const score of this.#scores) {
      score.idleMs = score.idleMs * kept + sumBy(gapsMs, (gapMs) => Math.min(gapMs, score.afterMs));
      score.misses = score.misses * kept + gapsMs.filter((gapMs) => gapMs > score.afterMs).length;
    }
  }

  /** Returns the shortest of the best idle times, which is 0 until a machine has been needed again. */
  idleAfterMs(joinSeconds = defaultJoinSeconds): number {
    const costs = this.#scores.map(
      ({ idleMs, misses }) => idleMs + misses * joinCostFactor * joinSeconds * 1000,
    );
    return candidatesMs[costs.indexOf(Math.min(...costs))]!;
  }
}
