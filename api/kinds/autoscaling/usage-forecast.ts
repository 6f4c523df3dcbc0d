/**
 * What a task will use of a resource, from what it used: a histogram of its use in which old times fade, and a
 * peak that follows growth at once and shrinks slowly (Borg, EuroSys'15 section 5.5; Autopilot, EuroSys'20).
 * Plain data: it can be stored and sent as JSON. Amounts are in whatever unit the caller counts in, from 1 on.
 */

export interface UsageForecast {
  /** When use was last observed, in ms since the epoch. */
  atMs: number;
  /** The highest use, as far as it is not long ago. */
  peak: number;
  /** Time with as much use as a bucket stands for, by its number; newer times count more. */
  weights: Readonly<Record<string, number>>;
}

export interface Fading {
  /** After this time an observation counts half in the histogram. */
  halfLifeMs: number;
  /** After this time the peak is half as far above what is used now. */
  peakHalfLifeMs: number;
}

export interface Observation {
  amount: number;
  atMs: number;
}

export interface Caution {
  /** The share of time, 0 to 1, in which use is to be below the forecast. */
  quantile: number;
  /** What is added, as a part of it: 0.1 is a tenth more. */
  margin: number;
}

export const usualFading: Fading = { halfLifeMs: 6 * 3600_000, peakHalfLifeMs: 5 * 60_000 };
export const usualCaution: Caution = { quantile: 0.98, margin: 0.15 };

/** Each bucket reaches so much further than the one before. */
const bucketGrowth = 1.05;
const leastWeight = 1e-6;
/** An observation stands for the time since the one before, within these bounds. */
const [leastSeconds, mostSeconds] = [1, 60];

/** Before anything is known: the task may use all this, usually what it requests. */
export function forecastOf(peak: number, atMs: number): UsageForecast {
  return { atMs, peak, weights: {} };
}

/** What was used since the last time: by one, or by many of a kind. */
export interface Uses {
  /** How long each amount was used. */
  times: readonly { amount: number; seconds: number }[];
  /** The most that counts as used now. */
  peak: number;
  atMs: number;
}

/** The forecast after one more observation. Amounts that are no numbers tell nothing; a clock set back loses no time. */
export function withUse(
  forecast: UsageForecast,
  { amount, atMs }: Observation,
  fading: Fading = usualFading,
): UsageForecast {
  if (!isAmount(amount)) return forecast;
  const passedSeconds = Math.max(0, atMs - forecast.atMs) / 1000;
  const seconds = Math.min(mostSeconds, Math.max(leastSeconds, passedSeconds));
  return withUses(forecast, { times: [{ amount, seconds }], peak: amount, atMs }, fading);
}

export function withUses(
  forecast: UsageForecast,
  { times, peak, atMs }: Uses,
  { halfLifeMs, peakHalfLifeMs }: Fading = usualFading,
): UsageForecast {
  if (!isAmount(peak)) return forecast;
  const passedMs = Math.max(0, atMs - forecast.atMs);
  const kept = 2 ** (-passedMs / halfLifeMs);
  const weights: Record<string, number> = {};
  for (const bucket in forecast.weights) {
    const weight = forecast.weights[bucket]! * kept;
    if (weight >= leastWeight) weights[bucket] = weight;
  }
  for (const { amount, seconds } of times) {
    if (!isAmount(amount)) continue;
    const own = bucketOf(amount);
    weights[own] = (weights[own] ?? 0) + seconds;
  }
  const above = Math.max(0, forecast.peak - peak) * 2 ** (-passedMs / peakHalfLifeMs);
  return { atMs, peak: peak + above, weights };
}

const isAmount = (amount: number): boolean => Number.isFinite(amount) && amount >= 0;

/** What use was below for this share (0 to 1) of the time, at most 5 % too high; 0 when none was observed. */
export function usageQuantile({ weights }: UsageForecast, share: number): number {
  const buckets = Object.keys(weights)
    .map(Number)
    .sort((left, right) => left - right);
  const total = buckets.reduce((sum, bucket) => sum + weights[bucket]!, 0);
  let below = 0;
  for (const bucket of buckets) {
    below += weights[bucket]!;
    if (below >= total * share * (1 - 1e-9)) return upperBound(bucket);
  }
  return 0;
}

/** What to expect: its recent peak or its long-time use, whichever is more, and a margin. */
export function expectedUse(forecast: UsageForecast, { quantile, margin }: Caution = usualCaution): number {
  return Math.max(forecast.peak, usageQuantile(forecast, quantile)) * (1 + margin);
}

/** One forecast for a task of a kind, from those of several: the time of all, and the highest peak. */
export function mergedForecast(forecasts: readonly UsageForecast[]): UsageForecast {
  const weights: Record<string, number> = {};
  for (const one of forecasts)
    for (const bucket in one.weights) weights[bucket] = (weights[bucket] ?? 0) + one.weights[bucket]!;
  return {
    atMs: Math.max(0, ...forecasts.map(({ atMs }) => atMs)),
    peak: Math.max(0, ...forecasts.map(({ peak }) => peak)),
    weights,
  };
}

/** Bucket 0 is no use at all. */
function bucketOf(amount: number): number {
  return amount === 0 ? 0 : 1 + Math.max(0, Math.ceil(Math.log(amount) / Math.log(bucketGrowth) - 1e-9));
}

function upperBound(bucket: number): number {
  return bucket === 0 ? 0 : bucketGrowth ** (bucket - 1);
}
