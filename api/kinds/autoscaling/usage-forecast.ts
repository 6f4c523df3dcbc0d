/**
 * Forecasts a task's usage of one resource from its history. It combines an exponentially decaying histogram
 * with a peak that rises immediately and falls slowly (Borg, EuroSys'15 section 5.5; Autopilot, EuroSys'20).
 *
 * A forecast is plain data that can be stored and sent as JSON. The caller chooses the unit of the amounts;
 * the smallest amount that the histogram distinguishes is 1.
 */

export interface UsageForecast {
  /** The time of the last observation, in milliseconds since the epoch. */
  atMs: number;
  /** The recent peak usage. It decays towards the current usage. */
  peak: number;
  /**
   * The usage histogram. Each key is a bucket index, and each value is the number of seconds that the task
   * spent at that level of usage. The values decay over time, so older observations weigh less.
   */
  weights: Readonly<Record<string, number>>;
}

export interface ForecastDecay {
  /** The time after which an observation has half its original weight in the histogram. */
  halfLifeMs: number;
  /**
   * The recorded peak decays toward the current usage. This is the time that it takes for the difference
   * between the two to halve.
   */
  peakHalfLifeMs: number;
}

export interface Observation {
  amount: number;
  atMs: number;
}

export interface ForecastSafety {
  /** The fraction of time, from 0 to 1, for which usage should stay below the forecast. */
  quantile: number;
  /** The safety margin added to the forecast, as a fraction: 0.1 adds 10%. */
  margin: number;
}

export const defaultForecastDecay: ForecastDecay = { halfLifeMs: 6 * 3600_000, peakHalfLifeMs: 5 * 60_000 };
export const defaultForecastSafety: ForecastSafety = { quantile: 0.98, margin: 0.15 };

/** The ratio between the upper bounds of consecutive histogram buckets. */
const bucketGrowth = 1.05;
const leastWeight = 1e-6;
/**
 * Each usage observation is weighted by the number of seconds since the previous observation. The weight is
 * clamped to this range.
 */
const [leastSeconds, mostSeconds] = [1, 60];

/**
 * Returns the initial forecast for a task without observations. It assumes that the task may use all of
 * `peak`, which is usually its request.
 */
export function initialForecast(peak: number, atMs: number): UsageForecast {
  return { atMs, peak, weights: {} };
}

/** The usage observed since the last update, from one task or from several similar tasks. */
export interface UsageSamples {
  /**
   * The observed usage levels. Each entry has an amount of the resource, and the number of seconds for which
   * that amount was in use.
   */
  times: readonly { amount: number; seconds: number }[];
  /**
   * The newly measured usage at time `atMs`. For several tasks, pass a value near the top of their range,
   * such as the memory usage of the largest task.
   *
   * The forecast tracks the recent maximum usage. A measurement above that maximum raises it at once. A
   * measurement below it lowers it only gradually.
   */
  peak: number;
  atMs: number;
}

/**
 * Returns the forecast updated with one observation. Ignores negative and non-finite amounts. If the clock
 * moved backwards, the elapsed time counts as zero.
 */
export function withObservation(
  forecast: UsageForecast,
  { amount, atMs }: Observation,
  decay: ForecastDecay = defaultForecastDecay,
): UsageForecast {
  if (!isAmount(amount)) return forecast;
  const passedSeconds = Math.max(0, atMs - forecast.atMs) / 1000;
  const seconds = Math.min(mostSeconds, Math.max(leastSeconds, passedSeconds));
  return withUsageSamples(forecast, { times: [{ amount, seconds }], peak: amount, atMs }, decay);
}

export function withUsageSamples(
  forecast: UsageForecast,
  { times, peak, atMs }: UsageSamples,
  { halfLifeMs, peakHalfLifeMs }: ForecastDecay = defaultForecastDecay,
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

/**
 * Returns the usage at quantile `share` (0 to 1), overestimated by at most 5%. Returns 0 if there are no
 * observations.
 */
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

/**
 * Returns the expected usage: the larger of the recent peak and the long-term quantile, plus the safety
 * margin.
 */
export function expectedUsage(
  forecast: UsageForecast,
  { quantile, margin }: ForecastSafety = defaultForecastSafety,
): number {
  return Math.max(forecast.peak, usageQuantile(forecast, quantile)) * (1 + margin);
}

/** Returns the index of the histogram bucket for an amount. Bucket 0 holds zero usage. */
function bucketOf(amount: number): number {
  return amount === 0 ? 0 : 1 + Math.max(0, Math.ceil(Math.log(amount) / Math.log(bucketGrowth) - 1e-9));
}

function upperBound(bucket: number): number {
  return bucket === 0 ? 0 : bucketGrowth ** (bucket - 1);
}
