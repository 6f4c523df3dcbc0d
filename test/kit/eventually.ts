/**
 * Polls for conditions that real processes produce. The timeout is many times the normal duration, so that a
 * busy machine fails no test, but shorter than the test timeout, so that a failure reports what it was
 * waiting for.
 */
import { availableParallelism, loadavg } from 'node:os';
import { sleep, systemClock } from '../../lib/clock.ts';

/** Options for `vi.waitFor` and `expect.poll`, whose default timeout is only one second. */
export const patience = { timeout: 90_000, interval: 20 };

/** A probe that takes longer than this most likely starts a process. */
const expensiveProbeMs = 200;

/**
 * An expensive probe is polled less often, because it takes CPU time from what the test waits for. Cheap probes
 * keep a short interval: some advance a virtual clock, and need many calls.
 */
function pauseAfter(waitedMs: number, probeMs: number): number {
  const wantedMs = probeMs > expensiveProbeMs ? probeMs * 2 : Math.min(waitedMs / 8, probeMs * 10);
  return Math.max(patience.interval, Math.min(wantedMs, 1000));
}

/** Returns how many times longer work takes than on idle cores. The maximum keeps a wait below the test timeout. */
const slowdown = (): number => Math.min(Math.max(loadavg()[0]! / availableParallelism(), 1), 3);

let runningProbes = 0;

/** Returns whether `eventually` is running a probe at this moment. */
export const isProbing = (): boolean => runningProbes > 0;

/** Calls `probe` until it returns something other than undefined or false, and returns that. An exception counts as "not yet". */
export async function eventually<T>(
  what: string,
  probe: () => Promise<T | undefined | false> | T | undefined | false,
  timeoutMs = patience.timeout,
): Promise<T> {
  const startMs = systemClock.monotonicMs();
  const waitedMs = (): number => systemClock.monotonicMs() - startMs;
  let problem = '';
  while (waitedMs() < timeoutMs * slowdown()) {
    const probeStartMs = waitedMs();
    runningProbes++;
    try {
      const value = await probe();
      if (value !== undefined && value !== false) return value;
    } catch (error) {
      problem = (error as Error).message;
    } finally {
      runningProbes--;
    }
    await sleep(systemClock, pauseAfter(waitedMs(), waitedMs() - probeStartMs));
  }
  throw new Error(`not within ${timeoutMs} ms: ${what} ${problem}`);
}

/** Calls `assertions` until it does not throw, and returns its result. Unlike `vi.waitFor`, it paces expensive calls. */
export async function eventuallyPasses<T>(assertions: () => Promise<T> | T, timeoutMs?: number): Promise<T> {
  const { result } = await eventually(
    'the assertions pass',
    async () => ({ result: await assertions() }),
    timeoutMs,
  );
  return result;
}
