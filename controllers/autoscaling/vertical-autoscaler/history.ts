/**
 * Serializes the usage history to a compact string in the job's status, so that it survives a controller
 * restart. Durations are rounded, so that the string stays stable for a job with steady usage.
 */
import type { Recommendation } from '../../../api/kinds/autoscaling/job-sizing.ts';
import type { UsageForecast } from '../../../api/kinds/autoscaling/usage-forecast.ts';
import type { ContainerUsageHistory, UsageHistory } from './usage-history.ts';

/**
 * A usage histogram packed into an array. The first element is the peak usage. The rest are pairs of a bucket
 * index and that bucket's weight.
 */
type Packed = number[];

interface Stored {
  at: number;
  runs: number;
  containers: Record<string, { seconds: number; cpu: Packed; memory: Packed }>;
}

interface Restored {
  evidence: UsageHistory;
  writtenMs: number;
}

/**
 * When the usage history is stored, a histogram bucket is omitted if it has less than this fraction of the
 * total weight. The peak usage is always stored.
 */
const leastShare = 0.002;

export function historyOf({ atMs, runs, containers }: UsageHistory): string {
  const packed = Object.entries(containers).map(([name, { seconds, cpu, memory }]) => [
    name,
    { seconds: Math.round(seconds), cpu: packedForecast(cpu), memory: packedForecast(memory) },
  ]);
  return JSON.stringify({ at: atMs, runs, containers: Object.fromEntries(packed) });
}

/**
 * Restores the usage history that was serialized in a recommendation's `history` field. Samples normally lose
 * weight as they age, but the time spent in storage does not count toward their age. Returns undefined if the
 * field is missing or malformed.
 */
export function evidenceOf({ history = '', since }: Recommendation, nowMs: number): Restored | undefined {
  const stored = parsed(history);
  if (!stored) return undefined;
  const containers: Record<string, ContainerUsageHistory> = {};
  for (const [name, { seconds, cpu, memory }] of Object.entries(stored.containers))
    containers[name] = { seconds, cpu: forecastOf(cpu, nowMs), memory: forecastOf(memory, nowMs) };
  const evidence = { sinceMs: Date.parse(since), atMs: nowMs, runs: stored.runs, containers };
  return { evidence, writtenMs: stored.at };
}

function packedForecast({ peak, weights }: UsageForecast): Packed {
  const entries = Object.entries(weights);
  const total = entries.reduce((sum, [, weight]) => sum + weight, 0);
  return [
    Math.ceil(peak),
    ...entries
      .filter(([, weight]) => weight >= total * leastShare)
      .flatMap(([bucket, weight]) => [Number(bucket), Number(weight.toPrecision(2))]),
  ];
}

function forecastOf([peak = 0, ...rest]: Packed, atMs: number): UsageForecast {
  const weights: Record<string, number> = {};
  for (let at = 0; at + 1 < rest.length; at += 2) weights[rest[at]!] = rest[at + 1]!;
  return { atMs, peak, weights };
}

function parsed(text: string): Stored | undefined {
  try {
    const { at, runs, containers } = JSON.parse(text) as Stored;
    const isKnown = Object.values(containers).every(
      ({ seconds, cpu, memory }) =>
        [at, runs, seconds, ...cpu, ...memory].every(isAmount) && cpu.length % 2 === 1,
    );
    return isKnown ? { at, runs, containers } : undefined;
  } catch {
    return undefined;
  }
}

const isAmount = (value: unknown): boolean => typeof value === 'number' && value >= 0;
