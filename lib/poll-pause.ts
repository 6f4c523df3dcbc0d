/**
 * Paces a loop that waits for another process. On a slow machine, polling at a short fixed interval takes much
 * of the CPU time that the other process needs.
 */
import { type Clock, sleep } from './clock.ts';

const maximumMs = 2000;

/**
 * Returns a function that sleeps between two polls. It sleeps for `minimumMs` at first, and later for a
 * twentieth of the time waited so far, so it lengthens a long wait by at most 5%.
 */
export function pollPause(clock: Clock, minimumMs: number): () => Promise<void> {
  const startMs = clock.monotonicMs();
  return () => sleep(clock, Math.max(minimumMs, Math.min((clock.monotonicMs() - startMs) / 20, maximumMs)));
}
