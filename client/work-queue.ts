/**
 * A queue of keys to reconcile. It holds keys rather than objects or events, and the worker reads the latest
 * state, so a burst of changes results in one reconcile.
 *
 * The contract follows client-go's workqueue:
 * - Fair: the keys of a namespace are processed in the order in which they were added, and namespaces take
 *   turns. The namespace is the part of a key before the first slash; keys without one count as one namespace.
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
  /** The number of keys of one namespace that may be in flight. Further keys wait. Unlimited by default. */
  maxPerNamespace?: number;
  /** If set, `take` returns a key of a namespace only when this has resolved. */
  awaitTurn?: (namespace: string) => Promise<void>;
}

/** The number of keys that `take` returns before it yields to the event loop. */
const takesPerYield = 32;

interface Delayed {
  dueMs: number;
  timer: Timer;
}

/** The keys of one namespace that are queued or in flight. */
interface Share {
  namespace: string;
  queued: Fifo<string>;
  inFlight: number;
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
  readonly #maxPerNamespace: number;
  readonly #awaitTurn: WorkQueueOptions['awaitTurn'];
  /** The keys that are ready for a worker. Never contains a key that is in flight. */
  readonly #queued = new Set<string>();
  readonly #shares = new Map<string, Share>();
  /** The namespaces from which a worker may take a key, in the order of their turns. */
  readonly #rotation = new Fifo<Share>();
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

  constructor(options: WorkQueueOptions = {}) {
    const { clock = systemClock, random = systemRandom, backoff } = options;
    this.#maxPerNamespace = options.maxPerNamespace ?? Number.POSITIVE_INFINITY;
    this.#awaitTurn = options.awaitTurn;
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
    this.#enqueue(key);
    this.#wakeWorkers();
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
  take(): Promise<string | undefined> {
    const awaitTurn = this.#awaitTurn;
    if (!awaitTurn) return this.#takeKey();
    return this.#takeKey().then(async (key) => {
      if (key !== undefined) await awaitTurn(namespaceOf(key));
      return key;
    });
  }

  async #takeKey(): Promise<string | undefined> {
    if (++this.#taken % takesPerYield === 0) await new Promise((resolve) => setImmediate(resolve));
    const key = this.#next();
    if (key !== undefined || this.#isExhausted) return key;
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

  /** Declares that the worker of a taken key reads the state only now, so that earlier additions need no requeue. */
  begin(key: string): void {
    this.#dirty.delete(key);
  }

  done(key: string): void {
    const share = this.#shares.get(namespaceOf(key));
    if (!share || !this.#inFlight.delete(key)) return;
    share.inFlight--;
    if (this.#dirty.delete(key)) this.#enqueue(key);
    else this.#offer(share);
    this.#wakeWorkers();
    this.#reportDrained();
  }

  /** Stops accepting keys and discards delayed keys. Resolves when all queued and in-flight keys are done. */
  shutdown(): Promise<void> {
    this.#isShutDown = true;
    for (const { timer } of this.#delayed.values()) timer.cancel();
    this.#delayed.clear();
    this.#wakeWorkers();
    return new Promise((resolve) => {
      this.#drained.push(resolve);
      this.#reportDrained();
    });
  }

  /** Discards the queued keys, so that `shutdown` waits only for the keys in flight. */
  clear(): void {
    this.#queued.clear();
    this.#dirty.clear();
    this.#rotation.clear();
    for (const share of this.#shares.values()) {
      share.queued.clear();
      this.#offer(share);
    }
    this.#wakeWorkers();
    this.#reportDrained();
  }

  #enqueue(key: string): void {
    const namespace = namespaceOf(key);
    const share = this.#shares.get(namespace) ?? { namespace, queued: new Fifo(), inFlight: 0 };
    this.#shares.set(namespace, share);
    this.#queued.add(key);
    share.queued.add(key);
    this.#offer(share);
  }

  /** Adds the namespace to the round-robin if a worker may take one of its keys. Forgets it if it has no keys. */
  #offer(share: Share): void {
    if (share.queued.size > 0 && share.inFlight < this.#maxPerNamespace) this.#rotation.add(share);
    else if (share.queued.size + share.inFlight === 0) this.#shares.delete(share.namespace);
  }

  #wakeWorkers(): void {
    while (this.#waiters.length > 0 && (this.#rotation.size > 0 || this.#isExhausted))
      this.#waiters.shift()?.(this.#next());
  }

  get #isExhausted(): boolean {
    return this.#isShutDown && this.#queued.size === 0;
  }

  #next(): string | undefined {
    const share = this.#rotation.shift();
    const key = share?.queued.shift();
    if (!share || key === undefined) return undefined;
    this.#queued.delete(key);
    this.#inFlight.add(key);
    share.inFlight++;
    this.#offer(share);
    return key;
  }

  #reportDrained(): void {
    if (!this.#isShutDown || !this.idle) return;
    for (const resolve of this.#drained.splice(0)) resolve();
  }
}

function namespaceOf(key: string): string {
  return key.slice(0, Math.max(0, key.indexOf('/')));
}

/** A first-in, first-out queue that holds each item once. */
class Fifo<T> {
  readonly #items = new Set<T>();
  /** Reused, because a new iterator would first have to skip the set's deleted entries. */
  readonly #order = this.#items.values();

  get size(): number {
    return this.#items.size;
  }

  add(item: T): void {
    this.#items.add(item);
  }

  shift(): T | undefined {
    // An iterator that has reached the end would never return items that are added later.
    if (this.#items.size === 0) return undefined;
    const item = this.#order.next().value as T;
    this.#items.delete(item);
    return item;
  }

  clear(): void {
    this.#items.clear();
  }
}
