/**
 * Computes a node's reclaimable resources, which are the resources that higher-priority tasks request but are
 * not expected to use. Each such task contributes its request minus its forecast usage. Some tasks are left
 * out of the sum, as a safety margin in case several tasks spike at the same time. Pure functions.
 */
import {
  expectedUsage,
  type ForecastDecay,
  type ForecastSafety,
  initialForecast,
  type UsageForecast,
  withObservation,
} from '../../api/kinds/autoscaling/usage-forecast.ts';
import type { Amounts } from '../stats/usage-window.ts';

/**
 * A regular (not overcommitted) task. Its requested resources stay reserved for it, however little it uses.
 */
export interface Owner {
  uid: string;
  requests: Amounts;
  /**
   * The task's current usage. Unset if the usage has not been measured. An unmeasured task may need all the
   * resources that it requested.
   */
  used?: Amounts;
}

/** The CPU and memory usage forecasts, keyed by task uid. */
export type Forecasts = Readonly<Record<string, Readonly<Record<keyof Amounts, UsageForecast>>>>;

export const zeroAmounts: Amounts = { cpuMilli: 0, memoryBytes: 0 };
const parts = ['cpuMilli', 'memoryBytes'] as const;

/**
 * Updates each task's usage forecast with a new usage sample, and returns the updated forecasts. Forecasts of
 * tasks that no longer exist are dropped.
 */
export function updatedForecasts(
  known: Forecasts,
  owners: readonly Owner[],
  { atMs, decay }: { atMs: number; decay: ForecastDecay },
): Forecasts {
  const next = owners.map(({ uid, requests, used }) => {
    const one = (part: keyof Amounts): UsageForecast => {
      const before = known[uid]?.[part] ?? initialForecast(requests[part], atMs);
      return used ? withObservation(before, { amount: used[part], atMs }, decay) : before;
    };
    return [uid, { cpuMilli: one('cpuMilli'), memoryBytes: one('memoryBytes') }] as const;
  });
  return Object.fromEntries(next);
}

/**
 * Returns the CPU and memory that tasks request but are not expected to use. Some tasks are assumed to spike
 * to their full request at the same time, so their unused resources are not counted. `surging` is the
 * fraction of all tasks that are assumed to spike.
 */
export function reclaimable(
  forecasts: Forecasts,
  owners: readonly Owner[],
  { surging, ...caution }: ForecastSafety & { surging: number },
): Amounts {
  const unlent = Math.floor(surging * owners.length);
  const sum = { ...zeroAmounts };
  for (const part of parts) {
    const idle = owners.map(({ uid, requests }) => {
      const forecast = forecasts[uid];
      return forecast ? Math.max(0, requests[part] - expectedUsage(forecast[part], caution)) : 0;
    });
    idle.sort((left, right) => right - left);
    for (const amount of idle.slice(unlent)) sum[part] += amount;
  }
  return sum;
}

/**
 * The capacity that the node offers for overcommit is rounded to steps of this size, given as a fraction of
 * the node's allocatable resources. Rounding avoids frequent writes to the node's status. Each such write is
 * sent to every scheduler.
 */
const stepShare = 0.05;
const grains: Amounts = { cpuMilli: 100, memoryBytes: 32 * 1024 ** 2 };

/**
 * Returns the amounts of CPU and memory that the node's status should report as available for overcommit. If
 * an amount has changed only slightly, the previously reported amount is kept.
 */
export function told(before: Amounts, now: Amounts, allocatable: Amounts): Amounts {
  const next = { ...before };
  for (const part of parts) {
    const step = Math.ceil((allocatable[part] * stepShare) / grains[part]) * grains[part];
    // The amount of reclaimable resources that the node reports is rounded to a multiple of `step`. Ignore an
    // increase of less than two steps, because a small gain is not worth a write to the node's status. Report
    // any decrease of more than half a step.
    const isOther = now[part] >= before[part] + 2 * step || now[part] < before[part] - step / 2;
    if (isOther) next[part] = Math.floor(now[part] / step) * step;
  }
  return next;
}
