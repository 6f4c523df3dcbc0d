/** Bounds of time that hold on a busy machine too. How fast something is, is for the benchmarks to say. */
import { systemClock } from '../../lib/clock.ts';

/**
 * How many milliseconds something takes at best, of up to three tries: whatever else runs may hold up any one of them.
 * The first that takes less than `limitMs` is enough.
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

/** CPU time in milliseconds that this process spends on something. */
export async function cpuMs(act: () => unknown): Promise<number> {
  const before = process.cpuUsage();
  await act();
  return process.cpuUsage(before).user / 1000;
}
