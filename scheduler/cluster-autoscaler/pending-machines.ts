/**
 * Tracks machines that were requested but have not joined yet, and backs off node pools whose machines fail
 * to join.
 */
import { exponentialDelayMs } from '../../lib/loop.ts';
import { counted } from '../../lib/plural.ts';
import type { Pool } from './pool.ts';

/**
 * The initial backoff of a node pool whose machines failed to join. Doubles with each consecutive failure.
 */
const poolBackoff = { baseMs: 5 * 60_000, maxMs: 60 * 60_000 };

interface Expected {
  /** The time at which each pending machine was requested, oldest first. */
  sinceMs: number[];
  failures: number;
  backoffUntilMs: number;
  /**
   * A human-readable message about the machines that did not join in time. Set only if the last call to
   * `update` found such machines.
   */
  late?: string;
}

export class PendingMachines {
  readonly #pools = new Map<string, Expected>();

  /**
   * Updates the list of machines that a node pool is waiting for. Removes the machines that have joined the
   * cluster, and stops waiting for machines that are overdue. `missing` is the number of the pool's desired
   * machines that have not joined yet.
   */
  update({ name, arrivesWithinMs, outage }: Pool, missing: number, nowMs: number): void {
    const expected = this.#of(name);
    const { sinceMs } = expected;
    delete expected.late;
    if (sinceMs.length > missing) {
      // A machine joined, so the pool works: reset its backoff.
      expected.failures = 0;
      expected.backoffUntilMs = Number.NEGATIVE_INFINITY;
      sinceMs.splice(0, sinceMs.length - missing);
    }
    while (sinceMs.length < missing) sinceMs.push(nowMs);
    const isLate = nowMs - (sinceMs[0] ?? nowMs) > arrivesWithinMs;
    // Treat an outage of the machine provider as a failure only if the node pool is not in backoff yet.
    // Otherwise every update during one outage could double the backoff. A longer backoff would protect
    // nothing: the autoscaler already avoids the pool unless no other pool can run a task, and the node pool
    // controller already pauses between its attempts to provision a machine.
    const hasFailed = outage !== undefined && sinceMs.length > 0 && nowMs >= expected.backoffUntilMs;
    if (!isLate && !hasFailed) return;
    expected.late = `${counted(sinceMs.length, 'machine')} did not join the cluster (${outage ?? 'timed out'}); the autoscaler is backing off, and uses this pool only for tasks that no other pool can run`;
    sinceMs.length = 0;
    expected.backoffUntilMs = nowMs + exponentialDelayMs(poolBackoff, ++expected.failures);
  }

  /** Records that `count` more machines were requested from the pool. */
  expect(pool: string, count: number, nowMs: number): void {
    for (let one = 0; one < count; one++) this.#of(pool).sinceMs.push(nowMs);
  }

  count(pool: string): number {
    return this.#of(pool).sinceMs.length;
  }

  /**
   * Returns the time at which the pool's backoff expires. A pool is in backoff after its most recent machines
   * failed to join the cluster. During the backoff, the autoscaler prefers other pools.
   */
  backoffUntil(pool: string): number {
    return this.#of(pool).backoffUntilMs;
  }

  /**
   * Returns a message about the pool's machines that did not join the cluster in time. Returns undefined
   * unless the most recent call to `update` found such machines.
   */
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
        (expected = { sinceMs: [], failures: 0, backoffUntilMs: Number.NEGATIVE_INFINITY }),
      );
    return expected;
  }
}
