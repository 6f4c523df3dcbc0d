/**
 * Accumulates the usage history of a job's containers and how long they have been observed. Each reconcile
 * adds to the history. Periods without measurements neither add to it nor make it decay. Pure functions.
 */
import {
  type ForecastDecay,
  type UsageForecast,
  withUsageSamples,
} from '../../api/kinds/autoscaling/usage-forecast.ts';
import type { MeasuredTasks } from './measured.ts';

export interface ContainerUsageHistory {
  /** The total time for which the container has been observed. */
  seconds: number;
  cpu: UsageForecast;
  memory: UsageForecast;
}

export interface UsageHistory {
  /** The time of the first measurement. */
  sinceMs: number;
  /** The time of the latest update to this history. */
  atMs: number;
  /** The number of measured tasks that ran to completion. */
  runs: number;
  containers: Readonly<Record<string, ContainerUsageHistory>>;
}

const hourMs = 3600_000;

/**
 * The half-lives at which the weight of old usage samples decays. The general half-life is 24 hours, which
 * captures daily usage patterns. Peaks have separate half-lives. Memory peaks decay more slowly than CPU
 * peaks, because a container with too little memory is OOM-killed.
 */
const fading: Record<'cpu' | 'memory', ForecastDecay> = {
  cpu: { halfLifeMs: 24 * hourMs, peakHalfLifeMs: 6 * hourMs },
  memory: { halfLifeMs: 24 * hourMs, peakHalfLifeMs: 48 * hourMs },
};

/**
 * The longest period of usage that one reconcile can add to the history. The limit applies even if more time
 * has passed since the previous reconcile.
 */
export const maxObservationMs = 300_000;

export function withMeasured(
  evidence: UsageHistory | undefined,
  { containers: measured, runs }: MeasuredTasks,
  nowMs: number,
): UsageHistory | undefined {
  if (measured.size === 0) return evidence && paused(evidence, nowMs);
  const before = evidence ?? { sinceMs: nowMs, atMs: nowMs, runs: 0, containers: {} };
  const { sinceMs, atMs } = before;
  // Treat at most `maxObservationMs` as having passed since the last update. A longer gap may be a clock
  // jump. Applying decay for the whole gap could erase the recorded peaks in a single step.
  const watched = paused(before, Math.max(atMs, nowMs - maxObservationMs)).containers;
  const passedSeconds = Math.min(maxObservationMs, Math.max(0, nowMs - atMs)) / 1000;
  const seen = [...measured].map(([name, { cpu, memory }]): [string, ContainerUsageHistory] => {
    const known = watched[name] ?? unknown(nowMs);
    return [
      name,
      {
        seconds: known.seconds + passedSeconds,
        cpu: withUsageSamples(known.cpu, { ...cpu, atMs: nowMs }, fading.cpu),
        memory: withUsageSamples(known.memory, { ...memory, atMs: nowMs }, fading.memory),
      },
    ];
  });
  return {
    sinceMs,
    atMs: nowMs,
    runs: before.runs + runs,
    containers: { ...paused(before, nowMs).containers, ...Object.fromEntries(seen) },
  };
}

/**
 * Advances the usage history's timestamps to `nowMs`. Samples normally lose weight as they age, but this
 * function applies no decay for the skipped time.
 */
export function paused({ containers, ...evidence }: UsageHistory, nowMs: number): UsageHistory {
  const moved = Object.entries(containers).map(([name, { seconds, cpu, memory }]) => [
    name,
    { seconds, cpu: { ...cpu, atMs: nowMs }, memory: { ...memory, atMs: nowMs } },
  ]);
  return { ...evidence, atMs: nowMs, containers: Object.fromEntries(moved) };
}

function unknown(atMs: number): ContainerUsageHistory {
  const nothing = { atMs, peak: 0, weights: {} };
  return { seconds: 0, cpu: nothing, memory: nothing };
}
