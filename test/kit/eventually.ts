/**
 * Waiting for what real processes bring about. The limit is for what never comes: many times what anything takes on an
 * idle machine, so that a busy one fails no test, and shorter than a test's own, so that a failure says what it waited for.
 */
import { sleep, systemClock } from '../../lib/clock.ts';

/** For `vi.waitFor` and `expect.poll`, whose own limit is one second. */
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
