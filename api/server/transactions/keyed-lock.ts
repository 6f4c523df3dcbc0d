/**
 * A per-key lock within one API server. Without the lock, concurrent optimistic writes to the same object
 * would conflict and have to retry. With the lock, the writes run one at a time, and each succeeds on its
 * first attempt.
 */
import type { Clock } from '../../../lib/clock.ts';
import { isStoreUnavailable, maxQueuedMs, notSentError } from './store-unavailable.ts';

export class KeyedLock {
  readonly #clock: Clock;
  /**
   * The tail of each key's queue. A new caller waits for this promise, which resolves when the caller ahead
   * of it has finished. The promise resolves to true if that earlier caller found the store unavailable. A
   * caller that has already waited long then fails at once, instead of waiting for a store timeout of its
   * own.
   */
  readonly #last = new Map<string, Promise<boolean>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Acquires the lock for the key and runs `act`, after all earlier callers with the same key have finished.
   * Throws ApiError ServiceUnavailable if the store stopped responding during the wait (see
   * store-unavailable.ts).
   */
  async run<T>(key: string, act: () => Promise<T>): Promise<T> {
    const before = this.#last.get(key);
    const mine = before ? this.#runAfter(before, act) : act();
    const settled = mine.then(() => false, isStoreUnavailable);
    this.#last.set(key, settled);
    try {
      return await mine;
    } finally {
      if (this.#last.get(key) === settled) this.#last.delete(key);
    }
  }

  async #runAfter<T>(before: Promise<boolean>, act: () => Promise<T>): Promise<T> {
    const arrivedAtMs = this.#clock.monotonicMs();
    const wasUnavailable = await before;
    if (wasUnavailable && this.#clock.monotonicMs() - arrivedAtMs >= maxQueuedMs) throw notSentError();
    return act();
  }

  /**
   * Runs `act` while holding the locks of several keys. They are acquired in sorted order to prevent
   * deadlocks.
   */
  runAll<T>(keys: readonly string[], act: () => Promise<T>): Promise<T> {
    const inOrder = [...new Set(keys)].sort();
    return inOrder.reduceRight((inner, key) => () => this.run(key, inner), act)();
  }
}

export type Lock = Pick<KeyedLock, 'run' | 'runAll'>;

/**
 * A lock that does nothing, for requests that are committed together in one transaction. A real lock would
 * deadlock: one request would hold it while waiting for the others to submit their writes, and the others
 * would wait for the lock.
 */
export const noLock: Lock = { run: (_key, act) => act(), runAll: (_keys, act) => act() };
