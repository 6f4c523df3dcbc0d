/** Machines that were asked for and are not there yet, and pools whose machines do not come. */
import type { Pool } from './pool.ts';

/** Doubles from one failure to the next. */
const firstRestMs = 5 * 60_000;
const longestRestMs = 60 * 60_000;

interface Expected {
  /** When each was asked for, the oldest first. */
  sinceMs: number[];
  failures: number;
  restsUntilMs: number;
  /** What was found in the last look, for people. */
  late?: string;
}

export class Arrivals {
  readonly #pools = new Map<string, Expected>();

  /** Takes note of those that have come, and gives up those that take too long. `missing`: wanted and not there. */
  update({ name, arrivesWithinMs, outage }: Pool, missing: number, nowMs: number): void {
    const expected = this.#of(name);
    const { sinceMs } = expected;
    delete expected.late;
    if (sinceMs.length > missing) {
      // One came: the pool works.
      expected.failures = 0;
      expected.restsUntilMs = Number.NEGATIVE_INFINITY;
      sinceMs.splice(0, sinceMs.length - missing);
    }
    while (sinceMs.length < missing) sinceMs.push(nowMs);
    const isLate = nowMs - (sinceMs[0] ?? nowMs) > arrivesWithinMs;
    // Whoever was sent to it while it rests had no other pool; its controller pauses between attempts.
    const hasFailed = outage !== undefined && sinceMs.length > 0 && nowMs >= expected.restsUntilMs;
    if (!isLate && !hasFailed) return;
    expected.late = `${sinceMs.length} did not come (${outage ?? 'they take too long'}): for a while it is asked only for what no other pool can serve`;
    sinceMs.length = 0;
    expected.restsUntilMs = nowMs + Math.min(longestRestMs, firstRestMs * 2 ** expected.failures++);
  }

  /** So many more were asked for. */
  expect(pool: string, count: number, nowMs: number): void {
    for (let one = 0; one < count; one++) this.#of(pool).sinceMs.push(nowMs);
  }

  count(pool: string): number {
    return this.#of(pool).sinceMs.length;
  }

  /** Others come first until then: what was asked for last did not come. */
  restsUntil(pool: string): number {
    return this.#of(pool).restsUntilMs;
  }

  /** What the last `update` gave up, for people. */
  lateOf(pool: string): string | undefined {
    return this.#of(pool).late;
  }

  forgetAllBut(pools: ReadonlySet<string>): void {
    for (const name of this.#pools.keys()) if (!pools.has(name)) this.#pools.delete(name);
  }

  #of(pool: string): Expected {
    let expected = this.#pools.get(pool);
    if (!expected)
      this.#pools.set(
        pool,
        (expected = { sinceMs: [], failures: 0, restsUntilMs: Number.NEGATIVE_INFINITY }),
      );
    return expected;
  }
}
