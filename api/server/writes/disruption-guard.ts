/**
 * Enforces disruption budgets for voluntary disruptions (evictions and preemptions) across all API servers.
 * Each budget has a store key, `/registry/disruptions/<budget>`, that records its last disruption. The guard
 * reads that key, syncs the cache and checks the budget. One transaction then verifies that the key is
 * unchanged, terminates the tasks and rewrites the key.
 *
 * Invariant: every disruption writes the budget's key in its transaction. Suppose that a budget check misses
 * a concurrent disruption. That disruption changes the key after the check has read it, so the transaction
 * that depends on the check fails.
 */
import type { Compare, Operation } from '../../store/store.ts';
import { disruptionKey } from '../objects/keys.ts';
import type { Expiry } from '../transactions/expiry.ts';
import type { Lock } from '../transactions/keyed-lock.ts';
import type { WriteStore } from '../transactions/transaction-batcher.ts';
import type { WatchCache } from '../watch/watch-cache.ts';
import type { Disruption, DisruptionBudget } from './disruption.ts';
import { jobBudgetsOver } from './job-budgets.ts';
import { podBudgetsOver } from './pod-budgets.ts';

/**
 * The result of a disruption budget check. The caller adds these preconditions (`compares`) and operations to
 * the store transaction that disrupts the tasks.
 */
export interface GuardedWrite {
  compares: Compare[];
  operations: Operation[];
}

/**
 * Checks the disruption budgets. Call it on every attempt to commit the write, after reading the tasks that
 * the write disrupts. Throws ApiError TooManyRequests if a budget would be violated.
 */
export type Guard = () => Promise<GuardedWrite>;

/** Returns a guard that runs both guards, or undefined if there is neither. */
export function bothGuards(first: Guard | undefined, second: Guard | undefined): Guard | undefined {
  if (!first || !second) return first ?? second;
  return async () => {
    const [one, other] = [await first(), await second()];
    return {
      compares: [...one.compares, ...other.compares],
      operations: [...one.operations, ...other.operations],
    };
  };
}

/**
 * The TTL of the store key that detects concurrent evictions. Every eviction checks and rewrites one such key
 * per disruption budget, so two evictions cannot both use the budget's last allowed disruption. The TTL can
 * be short, because the key matters only to transactions that are still in flight.
 */
const recordSeconds = 60;

const nothing: Guard = async () => ({ compares: [], operations: [] });

interface DisruptionGuardParts {
  store: WriteStore;
  cache: WatchCache;
  expiry: Expiry;
  lock: Lock;
}

export class DisruptionGuard {
  readonly #store: WriteStore;
  readonly #cache: WatchCache;
  readonly #expiry: Expiry;
  /**
   * One lock per disruption budget. This API server uses it to process disruptions (such as evictions) one at
   * a time for each budget. Concurrent disruptions under the same budget would cause store transaction
   * conflicts.
   */
  readonly #lock: Lock;

  constructor({ store, cache, expiry, lock }: DisruptionGuardParts) {
    this.#lock = lock;
    this.#store = store;
    this.#cache = cache;
    this.#expiry = expiry;
  }

  /**
   * Protects disruption budgets during a write that terminates tasks. The caller supplies the write as the
   * callback `act`, which is passed a `guard` function. The callback must:
   *
   * 1. Call `guard`, which throws if a budget forbids the terminations.
   * 2. Add the revision checks and store operations from `guard` to its own transaction. The transaction then
   * fails if another write has used the same budget in the meantime.
   */
  keep<T>(disruptions: readonly Disruption[], act: (guard: Guard) => Promise<T>): Promise<T> {
    const budgets = [
      ...jobBudgetsOver(this.#cache, disruptions),
      ...podBudgetsOver(this.#cache, disruptions),
    ];
    if (budgets.length === 0) return act(nothing);
    const names = budgets.map(({ name }) => name);
    return this.#lock.runAll(names, () => act(() => this.#guard(budgets)));
  }

  async #guard(budgets: readonly DisruptionBudget[]): Promise<GuardedWrite> {
    const keys = budgets.map(({ name }) => disruptionKey(name));
    const records = await Promise.all(keys.map((key) => this.#store.get(key)));
    await this.#cache.waitUntilCurrent();
    for (const { refusal } of budgets) {
      const error = refusal();
      if (error) throw error;
    }
    const leaseId = await this.#expiry.lease(recordSeconds);
    return {
      compares: keys.map((key, at) => ({ key, modRevision: records[at]?.kv?.modRevision ?? 0 })),
      operations: keys.map((key) => ({ type: 'put', key, value: Buffer.alloc(0), leaseId })),
    };
  }
}
