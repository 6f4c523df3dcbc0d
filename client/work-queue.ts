/**
 * A queue of keys to reconcile. It holds keys rather than objects or events, and the worker reads the latest
 * state, so a burst of changes results in one reconcile.
 *
 * The contract follows client-go's workqueue:
 * - Fair: keys are processed in the order in which they were added.
 * - Deduplicating: a key added several times before it is taken is processed once.
 * - Exclusive: a key is never processed concurrently. If it is added during processing, it is requeued after
 *   `done`.
 * - Cooperative: `take` periodically yields to the event loop, so that a long queue cannot starve timers and
 *   I/O, such as a leader's lease renewal.
 * - Shutdown: after `shutdown`, new keys are ignored. Queued keys are still delivered, and then `take`
 *   returns undefined.
 */
import { type Clock, systemClock, type Timer } from '../lib/clock.ts';
import { type Backoff, backoffMs } from '../lib/loop.ts';
import { type Random, systemRandom } from '../lib/random.ts';

export interface WorkQueueOptions {
  clock?: Clock;
  random?: Random;
  /** The per-key backoff for `retry`. Defaults to 5 ms, doubling up to 5 minutes. */
  backoff?: Backoff;
}

/** The number of keys that `take` returns before it yields to the event loop. */
const takesPerYield = 32;

interface Delayed {
  dueMs: number;
  timer: Timer;
}

export class WorkQueue {
  /**
   * Counters for metrics. `adds` is the number of keys that the queue has accepted, and `retries` is the
   * number of calls to `retry`.
   */
  adds = 0;
  retries = 0;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #backoff: Backoff;
  /** The keys that are ready for a worker, oldest first. Never contains a key that is in flight. */
  readonly #queued = new Set<string>();
  /**
   * An iterator over `#queued` that is reused across calls of `take`. A new iterator would be slow, because
   * it would first have to skip the set's already deleted entries.
   */
  #order = this.#queued.values();
  /** The keys that have been taken but not yet marked `done`. */
  readonly #inFlight = new Set<string>();
  /**
   * The keys that were added again while a worker was processing them. `done` requeues these keys. This set
   * is a subset of `#inFlight`.
   */
  readonly #dirty = new Set<string>();
  /**
   * The keys that `addAfter` has scheduled. Each key has one timer. If a key is scheduled several times, the
   * timer uses the earliest time.
   */
  readonly #delayed = new Map<string, Delayed>();
  /** The number of consecutive failures per key. `forget` resets it. */
  readonly #failures = new Map<string, number>();
  readonly #waiters: ((key: string | undefined) => void)[] = [];
  readonly #drained: (() => void)[] = [];
  #taken = 0;
  #isShutDown = false;

  constructor({ clock = systemClock, random = systemRandom, backoff }: WorkQueueOptions = {}) {
    this.#clock = clock;
    this.#random = random;
    this.#backoff = backoff ?? { baseMs: 5, maxMs: 300_000 };
  }

  /** The number of keys that are ready to be taken. */
  get depth(): number {
    return this.#queued.size;
  }

  get inFlight(): number {
    return this.#inFlight.size;
  }

  /** The number of keys that were added with a delay and are still waiting for that delay to elapse. */
  get delayed(): number {
    return this.#delayed.size;
  }

  /** Whether no keys are queued or in flight. Delayed keys are not counted. */
  get idle(): boolean {
    return this.#queued.size === 0 && this.#inFlight.size === 0;
  }

  add(key: string): void {
    if (this.#isShutDown || this.#queued.has(key) || this.#dirty.has(key)) return;
    this.adds++;
    if (this.#inFlight.has(key)) {
      this.#dirty.add(key);
      return;
    }
    this.#queued.add(key);
    const taker = this.#waiters.shift();
    taker?.(this.#next());
  }

  /** Adds the key after `delayMs`. If the key is already delayed, the earlier time wins. */
  addAfter(key: string, delayMs: number): void {
    if (this.#isShutDown) return;
    if (delayMs <= 0) {
      this.add(key);
      return;
    }
    const dueMs = this.#clock.monotonicMs() + delayMs;
    const earlier = this.#delayed.get(key);
    if (earlier && earlier.dueMs <= dueMs) return;
    earlier?.timer.cancel();
    const timer = this.#clock.after(delayMs, () => {
      this.#delayed.delete(key);
      this.add(key);
    });
    this.#delayed.set(key, { dueMs, timer });
  }

  /** Like `addAfter`, but does nothing if the key is queued, because its worker will see the latest state. */
  gather(key: string, delayMs: number): void {
    if (!this.#queued.has(key) && !this.#dirty.has(key)) this.addAfter(key, delayMs);
  }

  /** Requeues the key with exponential backoff, based on the number of retries since the last `forget`. */
  retry(key: string, atLeastMs = 0): void {
    const failures = (this.#failures.get(key) ?? 0) + 1;
    this.#failures.set(key, failures);
    this.retries++;
    this.addAfter(key, Math.max(atLeastMs, backoffMs(this.#backoff, failures, this.#random)));
  }

  /** Resets the key's backoff. Call this after the key has been processed successfully. */
  forget(key: string): void {
    this.#failures.delete(key);
  }

  failuresOf(key: string): number {
    return this.#failures.get(key) ?? 0;
  }

  /**
   * Waits for the next key. Returns undefined once the queue is shut down and empty. The caller must call
   * `done` for every key.
   */
  async take(): Promise<string | undefined> {
    if (++this.#taken % takesPerYield === 0) await new Promise((resolve) => setImmediate(resolve));
    const key = this.#next();
    if (key !== undefined || this.#isShutDown) return key;
    return new Promise((resolve) => this.#waiters.push(resolve));
  }

  /** Takes up to `limit` ready keys without waiting. The caller must call `done` for each. */
  takeMore(limit: number): string[] {
    const keys: string[] = [];
    while (keys.length < limit) {
      const key = this.#next();
      if (key === undefined) break;
      keys.push(key);
    }
    return keys;
  }

  done(key: string): void {
    this.#inFlight.delete(key);
    if (this.#dirty.delete(key)) {
      this.#queued.add(key);
      this.#waiters.shift()?.(this.#next());
    }
    this.#reportDrained();
  }

  /** Stops accepting keys and discards delayed keys. Resolves when all queued and in-flight keys are done. */
  shutdown(): Promise<void> {
    this.#isShutDown = true;
    for (const { timer } of this.#delayed.values()) timer.cancel();
    this.#delayed.clear();
    for (const taker of this.#waiters.splice(0)) taker(undefined);
    return new Promise((resolve) => {
      this.#drained.push(resolve);
      this.#reportDrained();
    });
  }

  /** Discards the queued keys, so that `shutdown` waits only for the keys in flight. */
  clear(): void {
    this.#queued.clear();
    this.#dirty.clear();
    this.#reportDrained();
  }

  #next(): string | undefined {
    let step = this.#order.next();
    if (step.done) {
      this.#order = this.#queued.values();
      step = this.#order.next();
    }
    if (step.done) return undefined;
    this.#queued.delete(step.value);
    this.#inFlight.add(step.value);
    return step.value;
  }

  #reportDrained(): void {
    if (!this.#isShutDown || !this.idle) return;
    for (const resolve of this.#drained.splice(0)) resolve();
  }
}
