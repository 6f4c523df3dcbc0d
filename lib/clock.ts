/**
 * An injectable clock. This is the only file in Gantry that calls `Date.now()`, `setTimeout` or
 * `setInterval`, so tests can run the whole control plane on a `VirtualClock` that they advance manually.
 */

export interface Timer {
  cancel(): void;
}

export interface Clock {
  /** Returns the wall-clock time in Unix milliseconds. It can jump, so use it only for timestamps. */
  now(): number;
  /** Returns monotonic milliseconds since an arbitrary origin. Use it for durations and deadlines. */
  monotonicMs(): number;
  /** Runs `callback` once, `delayMs` from now. */
  after(delayMs: number, callback: () => void): Timer;
  /** Returns monotonic milliseconds since an origin that all processes of the machine share, if there is one. */
  machineMs?(): number;
}

export const systemClock: Clock = {
  now: () => Date.now(),
  monotonicMs: () => performance.now(),
  machineMs: () => Number(process.hrtime.bigint() / 1_000_000n),
  after(delayMs, callback) {
    const handle = setTimeout(callback, Math.min(delayMs, 0x7fff_ffff));
    return { cancel: () => clearTimeout(handle) };
  },
};

/** The system clock, with timers that do not keep the process alive. */
export const backgroundClock: Clock = {
  ...systemClock,
  after(delayMs, callback) {
    const handle = setTimeout(callback, Math.min(delayMs, 0x7fff_ffff)).unref();
    return { cancel: () => clearTimeout(handle) };
  },
};

/**
 * Resolves after `delayMs`, or as soon as `signal` aborts. It never rejects, so callers must check the
 * signal.
 */
export function sleep(clock: Clock, delayMs: number, signal?: AbortSignal): Promise<void> {
  if (signal?.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const finish = (): void => {
      timer.cancel();
      signal?.removeEventListener('abort', finish);
      resolve();
    };
    const timer = clock.after(delayMs, finish);
    signal?.addEventListener('abort', finish, { once: true });
  });
}

/** Waits for `work`, but at most `limitMs`. Leaves no timer behind, which would delay the exit of the process. */
export async function waitAtMost(clock: Clock, limitMs: number, work: Promise<unknown>): Promise<void> {
  const done = new AbortController();
  await Promise.race([work, sleep(clock, limitMs, done.signal)]).finally(() => done.abort());
}

interface PendingTimer {
  dueMs: number;
  order: number;
  callback: () => void;
}

/**
 * A fake clock that moves only when `advance` is called. Timers due at the same time fire in creation order.
 */
export class VirtualClock implements Clock {
  #nowMs: number;
  #order = 0;
  readonly #timers = new Set<PendingTimer>();
  #wallOffsetMs = 0;

  constructor(startMs = Date.UTC(2030, 0, 1)) {
    this.#nowMs = startMs;
  }

  now(): number {
    return this.#nowMs + this.#wallOffsetMs;
  }

  monotonicMs(): number {
    return this.#nowMs;
  }

  after(delayMs: number, callback: () => void): Timer {
    const timer = { dueMs: this.#nowMs + Math.max(0, delayMs), order: this.#order++, callback };
    this.#timers.add(timer);
    return { cancel: () => this.#timers.delete(timer) };
  }

  /** Steps the wall clock forward or backward, as an administrator or NTP would. Timers are unaffected. */
  jump(byMs: number): void {
    this.#wallOffsetMs += byMs;
  }

  /** The number of pending timers, which tests can check for leaks. */
  get pendingTimers(): number {
    return this.#timers.size;
  }

  /** Advances time and fires the timers that become due, running pending promise callbacks between timers. */
  async advance(byMs: number): Promise<void> {
    const targetMs = this.#nowMs + byMs;
    for (await drainMicrotasks(); ; await drainMicrotasks()) {
      const next = this.#nextDue(targetMs);
      if (next === undefined) break;
      this.#timers.delete(next);
      this.#nowMs = next.dueMs;
      next.callback();
    }
    this.#nowMs = targetMs;
  }

  #nextDue(untilMs: number): PendingTimer | undefined {
    let first: PendingTimer | undefined;
    for (const timer of this.#timers) {
      if (timer.dueMs > untilMs) continue;
      if (!first || timer.dueMs < first.dueMs || (timer.dueMs === first.dueMs && timer.order < first.order)) {
        first = timer;
      }
    }
    return first;
  }
}

/** Runs pending promise and `setImmediate` callbacks without advancing time. */
async function drainMicrotasks(): Promise<void> {
  for (let turn = 0; turn < 5; turn++) await new Promise<void>((resolve) => setImmediate(resolve));
}
