/**
 * What of a node can be lent: for each task of the higher bands what it requests, less what it is expected to use, but
 * for those that may want all of it back at once.
 * Pure.
 */
import {
  type Caution,
  expectedUse,
  type Fading,
  forecastOf,
  type UsageForecast,
  withUse,
} from '../../api/kinds/autoscaling/usage-forecast.ts';
import type { Amounts } from '../stats/usage-window.ts';

/** A task whose requests are its own, whatever it uses. */
export interface Owner {
  uid: string;
  requests: Amounts;
  /** Absent: it has not been measured, and may need all of it. */
  used?: Amounts;
}

/** By uid of the task. */
export type Forecasts = Readonly<Record<string, Readonly<Record<keyof Amounts, UsageForecast>>>>;

export const nothing: Amounts = { cpuMilli: 0, memoryBytes: 0 };
const parts = ['cpuMilli', 'memoryBytes'] as const;

/** The forecasts after one more look at the owners; those of tasks that are gone are dropped. */
export function followed(
  known: Forecasts,
  owners: readonly Owner[],
  { atMs, fading }: { atMs: number; fading: Fading },
): Forecasts {
  const next = owners.map(({ uid, requests, used }) => {
    const one = (part: keyof Amounts): UsageForecast => {
      const before = known[uid]?.[part] ?? forecastOf(requests[part], atMs);
      return used ? withUse(before, { amount: used[part], atMs }, fading) : before;
    };
    return [uid, { cpuMilli: one('cpuMilli'), memoryBytes: one('memoryBytes') }] as const;
  });
  return Object.fromEntries(next);
}

/** `surging`: the share of the owners that may want back at once all that they leave; their room is not lent. */
export function reclaimable(
  forecasts: Forecasts,
  owners: readonly Owner[],
  { surging, ...caution }: Caution & { surging: number },
): Amounts {
  const unlent = Math.floor(surging * owners.length);
  const sum = { ...nothing };
  for (const part of parts) {
    const idle = owners.map(({ uid, requests }) => {
      const forecast = forecasts[uid];
      return forecast ? Math.max(0, requests[part] - expectedUse(forecast[part], caution)) : 0;
    });
    idle.sort((left, right) => right - left);
    for (const amount of idle.slice(unlent)) sum[part] += amount;
  }
  return sum;
}

/** What the node's status says goes in steps of so much of the node: each is a write that all schedulers hear of. */
const stepShare = 0.05;
const grains: Amounts = { cpuMilli: 100, memoryBytes: 32 * 1024 ** 2 };

/** What to tell from now on: the same while little changes. */
export function told(before: Amounts, now: Amounts, allocatable: Amounts): Amounts {
  const next = { ...before };
  for (const part of parts) {
    const step = Math.ceil((allocatable[part] * stepShare) / grains[part]) * grains[part];
    // More is worth less than the writes while it grows little by little.
    const isOther = now[part] >= before[part] + 2 * step || now[part] < before[part] - step / 2;
    if (isOther) next[part] = Math.floor(now[part] / step) * step;
  }
  return next;
}
