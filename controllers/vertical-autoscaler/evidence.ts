/**
 * What is known of the use of a job's containers, and how long they were watched. Grows with every look of the controller;
 * time in which nothing was measured neither adds to it nor makes it fade. Pure.
 */
import { type Fading, type UsageForecast, withUses } from '../../api/kinds/autoscaling/usage-forecast.ts';
import type { MeasuredTasks } from './measured.ts';

export interface ContainerEvidence {
  /** How long it was watched. */
  seconds: number;
  cpu: UsageForecast;
  memory: UsageForecast;
}

export interface Evidence {
  /** When something was measured first. */
  sinceMs: number;
  /** When it was last looked. */
  atMs: number;
  /** Tasks that were measured and ran to their end. */
  runs: number;
  containers: Readonly<Record<string, ContainerEvidence>>;
}

const hourMs = 3600_000;

/** A day's rhythm shows. Memory that is missing ends a container, so its peaks are kept for longer. */
const fading: Record<'cpu' | 'memory', Fading> = {
  cpu: { halfLifeMs: 24 * hourMs, peakHalfLifeMs: 6 * hourMs },
  memory: { halfLifeMs: 24 * hourMs, peakHalfLifeMs: 48 * hourMs },
};

/** Looks that are further apart saw less than the time between them. */
export const longestLookMs = 300_000;

export function withMeasured(
  evidence: Evidence | undefined,
  { containers: measured, runs }: MeasuredTasks,
  nowMs: number,
): Evidence | undefined {
  if (measured.size === 0) return evidence && paused(evidence, nowMs);
  const before = evidence ?? { sinceMs: nowMs, atMs: nowMs, runs: 0, containers: {} };
  const { sinceMs, atMs } = before;
  // Also when it is the clock that has jumped: peaks must not be forgotten at once.
  const watched = paused(before, Math.max(atMs, nowMs - longestLookMs)).containers;
  const passedSeconds = Math.min(longestLookMs, Math.max(0, nowMs - atMs)) / 1000;
  const seen = [...measured].map(([name, { cpu, memory }]): [string, ContainerEvidence] => {
    const known = watched[name] ?? unknown(nowMs);
    return [
      name,
      {
        seconds: known.seconds + passedSeconds,
        cpu: withUses(known.cpu, { ...cpu, atMs: nowMs }, fading.cpu),
        memory: withUses(known.memory, { ...memory, atMs: nowMs }, fading.memory),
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

/** As if the time since it was last looked had not passed. */
export function paused({ containers, ...evidence }: Evidence, nowMs: number): Evidence {
  const moved = Object.entries(containers).map(([name, { seconds, cpu, memory }]) => [
    name,
    { seconds, cpu: { ...cpu, atMs: nowMs }, memory: { ...memory, atMs: nowMs } },
  ]);
  return { ...evidence, atMs: nowMs, containers: Object.fromEntries(moved) };
}

function unknown(atMs: number): ContainerEvidence {
  const nothing = { atMs, peak: 0, weights: {} };
  return { seconds: 0, cpu: nothing, memory: nothing };
}
