/**
 * Computes how much CPU and memory a node can lend out for overcommit (its reclaimable resources). Pure
 * functions.
 *
 * Each task with dedicated capacity contributes its request minus its forecast usage. The largest
 * contributions are left out, in case those tasks spike at the same time. The safety margin (margin.ts)
 * decides how many.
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
 * Returns the CPU and memory that tasks request but are not expected to use. As a safety margin, a fraction
 * of the tasks (`surging`) is assumed to spike to their full requests at the same time. The tasks with the
 * most unused resources are chosen for this, and are left out of the result.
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
 * The node reports its capacity for overcommit in coarse steps. This is the step size, as a fraction of the
 * node's allocatable resources. Coarse steps avoid frequent writes to the node's status, each of which is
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
    // Decide whether to change the reclaimable amount in the node's status. The reported amount is rounded
    // down to a multiple of `step`. It changes if the real amount is at least two steps higher, or more than
    // half a step lower. A smaller increase is not worth a status write.
    const isOther = now[part] >= before[part] + 2 * step || now[part] < before[part] - step / 2;
    if (isOther) next[part] = Math.floor(now[part] / step) * step;
  }
  return next;
}
