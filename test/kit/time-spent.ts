/**
 * Timing helpers for upper bounds that also hold on a busy machine. Measuring actual speed is left to the
 * benchmarks.
 */
import { systemClock } from '../../lib/clock.ts';

/**
 * Returns the shortest duration of up to three runs in milliseconds, because other load may delay any single
 * run. Stops at the first run under `limitMs`.
 */
export async function leastMs(limitMs: number, act: () => Promise<unknown>): Promise<number> {
  let least = Number.POSITIVE_INFINITY;
  for (let tries = 0; tries < 3 && least >= limitMs; tries++) {
    const startedMs = systemClock.monotonicMs();
    await act();
    least = Math.min(least, systemClock.monotonicMs() - startedMs);
  }
  return least;
}

/** Returns the user CPU time in milliseconds that this process spends on `act`. */
export async function cpuMs(act: () => unknown): Promise<number> {
  const before = process.cpuUsage();
  await act();
  return process.cpuUsage(before).user / 1000;
}
