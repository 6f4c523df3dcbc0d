/**
 * Accumulates the usage history of a job's containers, and tracks how long each container has been observed.
 * Each reconcile adds measurements to the history, and older measurements gradually lose weight. During a
 * period without measurements, the history stays unchanged. Pure functions.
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
  /** The number of the job's tasks that ran to completion while their usage was being measured. */
  runs: number;
  containers: Readonly<Record<string, ContainerUsageHistory>>;
}

const hourMs = 3600_000;

/**
 * How fast old usage samples lose weight. `halfLifeMs` is 24 hours, so that the history captures daily usage
 * patterns. Peak usage has its own half-life, `peakHalfLifeMs`. Memory peaks are remembered for longer than
 * CPU peaks, because a container with too little memory is OOM-killed.
 */
const fading: Record<'cpu' | 'memory', ForecastDecay> = {
  cpu: { halfLifeMs: 24 * hourMs, peakHalfLifeMs: 6 * hourMs },
  memory: { halfLifeMs: 24 * hourMs, peakHalfLifeMs: 48 * hourMs },
};

/**
 * Each reconcile records resource usage for the time since the previous reconcile. That period is capped at
 * this value.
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
  // Recorded usage peaks decay over time. Apply the decay for at most `maxObservationMs`, even if the last
  // update was longer ago. A longer gap may be a clock jump, and its decay could erase the peaks in one step.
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
 * Advances the timestamps of a usage history to `nowMs` without aging its samples. Older samples normally
 * count for less, but the time skipped here does not reduce their weight.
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
