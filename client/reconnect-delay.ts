/**
 * Decides when an agent of a large cluster resumes its watches (design 0091).
 *
 * Invariant: the waiting watches of one client resume at the same time, so that they need one round trip together.
 */
import type { Clock } from '../lib/clock.ts';
import type { Random } from '../lib/random.ts';
import type { Client } from './client.ts';

/** A retry waits for only this part of the period, because the first delay has already spread the agents out. */
const retryShare = 0.25;
const resumeTimesMs = new WeakMap<Client, number>();

/** Returns 0 unless the client is an agent of a large cluster. Servers of earlier releases send only `spreadMs`. */
export function reconnectPeriodMs(client: Client): number {
  return client.reconnectMs?.() || (client.spreadMs?.() ?? 0);
}

/** The first tenth of the period is left to the leaders' renewals, and the last tenth to opening the watches. */
export function reconnectDelayMs(
  client: Client,
  { clock, random, isRetry }: { clock: Clock; random: Random; isRetry: boolean },
): number {
  const periodMs = reconnectPeriodMs(client) * (isRetry ? retryShare : 1);
  if (periodMs === 0) return 0;
  const nowMs = clock.monotonicMs();
  const plannedMs = resumeTimesMs.get(client) ?? nowMs;
  if (plannedMs > nowMs) return plannedMs - nowMs;
  const delayMs = (periodMs * (1 + 8 * random.next())) / 10;
  resumeTimesMs.set(client, nowMs + delayMs);
  return delayMs;
}
