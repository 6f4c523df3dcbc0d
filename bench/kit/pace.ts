/** Generates load at a constant rate, independent of response times. */
import { sleep, systemClock } from '../../lib/clock.ts';

export interface Pace {
  perSecond: number;
  seconds: number;
  /** The maximum number of concurrent calls, which keeps a slow server from being overwhelmed. */
  inFlight: number;
}

/**
 * Calls `act` at a constant rate, subject to `inFlight`. Resolves with the number of calls once all have
 * finished.
 */
export async function paced(
  { perSecond, seconds, inFlight }: Pace,
  act: (index: number) => Promise<unknown>,
): Promise<number> {
  const startMs = performance.now();
  const underWay = new Set<Promise<unknown>>();
  let calls = 0;
  for (let elapsedMs = 0; elapsedMs < seconds * 1000; elapsedMs = performance.now() - startMs) {
    while (calls < (elapsedMs / 1000) * perSecond && underWay.size < inFlight) {
      const call = act(calls++).finally(() => underWay.delete(call));
      underWay.add(call);
    }
    await sleep(systemClock, 5);
  }
  await Promise.all(underWay);
  return calls;
}
