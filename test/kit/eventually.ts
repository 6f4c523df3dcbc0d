/**
 * Polls for conditions that real processes produce. The timeout is many times the normal duration, so that a
 * busy machine fails no test, but shorter than the test timeout, so that a failure reports what it was
 * waiting for.
 */
import { sleep, systemClock } from '../../lib/clock.ts';

/** Options for `vi.waitFor` and `expect.poll`, whose default timeout is only one second. */
export const patience = { timeout: 90_000, interval: 20 };

/** A probe may start a process, so a long wait probes less often: it would otherwise keep a core busy. */
const pauseAfter = (waitedMs: number): number => Math.min(Math.max(patience.interval, waitedMs / 8), 1000);

/** Calls `probe` until it returns something other than undefined or false, and returns that. An exception counts as "not yet". */
export async function eventually<T>(
  what: string,
  probe: () => Promise<T | undefined | false> | T | undefined | false,
  timeoutMs = patience.timeout,
): Promise<T> {
  const startMs = systemClock.monotonicMs();
  const waitedMs = (): number => systemClock.monotonicMs() - startMs;
  let problem = '';
  while (waitedMs() < timeoutMs) {
    try {
      const value = await probe();
      if (value !== undefined && value !== false) return value;
    } catch (error) {
      problem = (error as Error).message;
    }
    await sleep(systemClock, pauseAfter(waitedMs()));
  }
  throw new Error(`not within ${timeoutMs} ms: ${what} ${problem}`);
}
