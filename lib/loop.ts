/**
 * A `Loop` runs `step` periodically until it is stopped, and backs off when `step` throws. All periodic work
 * in Gantry uses it, so `grep "new Loop("` lists that work. On-demand work uses a `WorkQueue`
 * (client/work-queue.ts) instead.
 *
 * Invariant: iterations never overlap, and none runs after `stop()` has resolved.
 */
import { type Clock, systemClock } from './clock.ts';
import { ExpectedError } from './errors.ts';
import type { Logger } from './logger.ts';
import { type Random, systemRandom } from './random.ts';

export interface Backoff {
  baseMs: number;
  maxMs: number;
}

/** Returns `baseMs` after the first failure, and twice as much after each further one, up to `maxMs`. */
export function exponentialDelayMs({ baseMs, maxMs }: Backoff, failures: number): number {
  return Math.min(maxMs, baseMs * 2 ** Math.min(failures - 1, 30));
}

/**
 * Returns a random delay between half and all of `exponentialDelayMs()`, so that clients that failed together do
 * not retry together ("equal jitter" in AWS's "Exponential Backoff And Jitter").
 */
export function backoffMs(backoff: Backoff, failures: number, random: Random = systemRandom): number {
  const ceiling = exponentialDelayMs(backoff, failures);
  return ceiling / 2 + (random.next() * ceiling) / 2;
}

/** A timer can fire this much before its time. */
const timerToleranceMs = 5;

/**
 * Shortens a pause of whole seconds by at most a quarter, so that it ends on or nearer to a whole second of the
 * machine. A pause of an even number of seconds aims for an even second.
 */
function alignedMs(pauseMs: number, machineMs: number): number {
  const gridMs = [2000, 1000].find((each) => pauseMs % each === 0);
  if (gridMs === undefined) return pauseMs;
  const lateMs = ((machineMs + timerToleranceMs) % gridMs) - timerToleranceMs;
  return pauseMs - Math.max(0, Math.min(lateMs, pauseMs / 4));
}

export interface LoopOptions {
  name: string;
  /**
   * Runs one iteration. Resolves to the delay in milliseconds before the next one, or to undefined to use
   * `intervalMs`.
   */
  step: (signal: AbortSignal) => Promise<number | undefined> | Promise<void>;
  /** The default delay after a successful iteration. */
  intervalMs: number;
  /**
   * Whether iterations may start early, together with those of the machine's other aligned loops. For a frequent,
   * short step, waking the process costs more than the step itself.
   */
  isAligned?: boolean;
  /** The backoff after failed iterations. Defaults to 100 ms, doubling up to 30 s. */
  backoff?: Backoff;
  clock?: Clock;
  random?: Random;
  logger: Logger;
}

export class Loop {
  readonly name: string;
  /** Metrics: `turns` counts successful iterations, and `failures` counts iterations that threw. */
  turns = 0;
  failures = 0;
  #consecutiveFailures = 0;
  readonly #options: LoopOptions;
  readonly #abort = new AbortController();
  #running: Promise<void> | undefined;
  /** Ends the wait between iterations early. Undefined while an iteration is running. */
  #endPause: (() => void) | undefined;
  #woken = false;

  constructor(options: LoopOptions) {
    this.name = options.name;
    this.#options = options;
  }

  start(): this {
    this.#running ??= this.#run();
    return this;
  }

  /** Starts the next iteration without waiting for the interval. */
  wake(): void {
    this.#woken = true;
    this.#endPause?.();
  }

  /** Stops the loop, and resolves when the current iteration has finished. */
  async stop(): Promise<void> {
    this.#abort.abort();
    this.wake();
    await this.#running;
  }

  async #run(): Promise<void> {
    while (!this.#abort.signal.aborted) {
      const pauseMs = await this.#iterate();
      if (!this.#woken) await this.#pause(pauseMs);
      this.#woken = false;
    }
  }

  #pause(pauseMs: number): Promise<void> {
    const { clock = systemClock, isAligned } = this.#options;
    const delayMs = isAligned && clock.machineMs ? alignedMs(pauseMs, clock.machineMs()) : pauseMs;
    return new Promise((resolve) => {
      const timer = clock.after(delayMs, () => this.#endPause?.());
      this.#endPause = () => {
        this.#endPause = undefined;
        timer.cancel();
        resolve();
      };
    });
  }

  async #iterate(): Promise<number> {
    const { step, intervalMs, backoff = { baseMs: 100, maxMs: 30_000 }, random, logger } = this.#options;
    try {
      const pauseMs = await step(this.#abort.signal);
      this.turns++;
      this.#consecutiveFailures = 0;
      return pauseMs ?? intervalMs;
    } catch (error) {
      if (this.#abort.signal.aborted) return 0;
      this.failures++;
      this.#consecutiveFailures++;
      const fields = { loop: this.name, failures: this.#consecutiveFailures, ...describeError(error) };
      logger.warn(fields, 'background loop failed; retrying after a backoff');
      return Math.max(backoffMs(backoff, this.#consecutiveFailures, random), retryAfterMsOf(error));
    }
  }
}

/** Returns the retry delay that the server requested with Retry-After, or 0. */
export function retryAfterMsOf(error: unknown): number {
  return error instanceof ExpectedError ? error.retryAfterMs : 0;
}

/** Returns the log fields for an error. Only unexpected errors include a stack trace. */
function describeError(error: unknown): object {
  return error instanceof ExpectedError ? { reason: error.reason, problem: error.message } : { err: error };
}
