/**
 * Waits for a condition that sends no notification, by checking it repeatedly. To wait for one API object, use
 * a watch instead (operations/objects/object-wait.ts). A component's periodic work is a `Loop`.
 */
import { type Clock, sleep } from './clock.ts';
import { LinkedAbort } from './linked-abort.ts';

export interface PollOptions {
  clock: Clock;
  /** The pause between two checks, or a function that derives it from the time waited so far. */
  intervalMs: number | ((waitedMs: number) => number);
  /** Defaults to no limit. With 0, the condition is checked once. */
  timeoutMs?: number | undefined;
  signal?: AbortSignal | undefined;
  /** Called as each pause begins. Calling `wake` ends that pause early. */
  onPause?: ((wake: () => void) => void) | undefined;
}

type Falsy = false | 0 | '' | null | undefined;

/**
 * Calls `check` at once and after each pause, and returns its first truthy result. An error from `check` ends
 * the wait.
 *
 * When the timeout expires or the signal aborts, `check` runs one last time with `isLast` set, so that it can
 * throw an error that describes what it found. If that result is falsy too, `poll` returns undefined.
 */
export async function poll<T>(
  check: (isLast: boolean) => T | Falsy | Promise<T | Falsy>,
  { clock, intervalMs, timeoutMs = Number.POSITIVE_INFINITY, signal, onPause }: PollOptions,
): Promise<T | undefined> {
  const startMs = clock.monotonicMs();
  for (;;) {
    const isLast = signal?.aborted === true || clock.monotonicMs() - startMs >= timeoutMs;
    const result = await check(isLast);
    if (result || isLast) return result || undefined;
    const waitedMs = clock.monotonicMs() - startMs;
    const pauseMs = typeof intervalMs === 'number' ? intervalMs : intervalMs(waitedMs);
    const pause = new LinkedAbort(signal);
    onPause?.(() => pause.abort());
    await sleep(clock, Math.max(0, Math.min(pauseMs, Math.ceil(timeoutMs - waitedMs))), pause.signal);
    pause.release();
  }
}

/** Calls `act` after each interval, until the signal aborts. Unlike a `Loop`, it ends when `act` throws. */
export async function repeat(
  act: () => unknown,
  { clock, intervalMs, signal }: { clock: Clock; intervalMs: number; signal: AbortSignal },
): Promise<void> {
  for (;;) {
    await sleep(clock, intervalMs, signal);
    if (signal.aborted) return;
    await act();
  }
}

/**
 * Returns a poll interval for waiting on another process, which frequent checks would starve of CPU on a slow
 * machine. The interval starts at `minimumMs` and grows to a twentieth of the time waited, up to 2 s, so it
 * lengthens a long wait by at most 5%.
 */
export function growingInterval(minimumMs: number): (waitedMs: number) => number {
  return (waitedMs) => Math.max(minimumMs, Math.min(waitedMs / 20, 2000));
}

/** An interval that starts at `firstMs` and doubles with each check, up to `longestMs`. */
export function doublingInterval(firstMs: number, longestMs: number): (waitedMs: number) => number {
  return (waitedMs) => Math.min(firstMs + waitedMs, longestMs);
}
