/**
 * Polls for conditions that real processes produce. The timeout is many times the normal duration, so that a
 * busy machine fails no test, but shorter than the test timeout, so that a failure reports what it was
 * waiting for.
 */
import { sleep, systemClock } from '../../lib/clock.ts';

/** Options for `vi.waitFor` and `expect.poll`, whose default timeout is only one second. */
export const patience = { timeout: 90_000, interval: 20 };

/**
 * A long wait polls an expensive probe less often, because a probe that starts a process would keep a core busy. Cheap probes
 * keep the short interval: some advance a virtual clock, and need many calls.
 */
const pauseAfter = (waitedMs: number, probeMs: number): number =>
  Math.max(patience.interval, Math.min(waitedMs / 8, probeMs * 10, 1000));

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
    const probeStartMs = waitedMs();
    try {
      const value = await probe();
      if (value !== undefined && value !== false) return value;
    } catch (error) {
      problem = (error as Error).message;
    }
    await sleep(systemClock, pauseAfter(waitedMs(), waitedMs() - probeStartMs));
  }
  throw new Error(`not within ${timeoutMs} ms: ${what} ${problem}`);
}
