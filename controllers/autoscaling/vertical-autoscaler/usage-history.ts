/**
 * Accumulates the usage history of a job's containers, and tracks how long each container has been observed.
 * Each reconcile adds measurements to the history, and older measurements gradually lose weight. During a
 * period without measurements, the history stays unchanged. Pure functions.
 */
import {
  type ForecastDecay,
  type UsageForecast,
  withUsageSamples,
} from '../../../api/kinds/autoscaling/usage-forecast.ts';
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
 * How quickly the vertical autoscaler forgets past usage.
 *
 * Ordinary samples lose half their weight in 24 hours, so that the history still reflects daily patterns.
 *
 * The highest recent usage is tracked separately. It fades more slowly for memory than for CPU, because a
 * container with too little memory is OOM-killed.
 */
const fading: Record<'cpu' | 'memory', ForecastDecay> = {
  cpu: { halfLifeMs: 24 * hourMs, peakHalfLifeMs: 6 * hourMs },
  memory: { halfLifeMs: 24 * hourMs, peakHalfLifeMs: 48 * hourMs },
};

/**
 * The most time by which one reconcile can age a usage history or add to its observed duration. A longer gap
 * between reconciles may be a clock jump, which must not erase the recorded peaks.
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
 * Makes a usage history skip the time up to `nowMs`, so that its samples do not lose weight during that time.
 * This is for periods without measurements, such as while a job has no running tasks. Otherwise the old
 * samples would fade with no new ones to replace them.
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
