import { expect, test } from 'vitest';
import {
  defaultForecastDecay,
  defaultForecastSafety as usualForecast,
} from '../../../api/kinds/autoscaling/usage-forecast.ts';
import {
  type Forecasts,
  type Owner,
  reclaimable,
  told,
  updatedForecasts,
  zeroAmounts,
} from '../../../nodeagent/overcommit/reclaimable.ts';

const gibibyte = 1024 ** 3;
const usualCaution = { ...usualForecast, surging: 0.5 };
const requests = { cpuMilli: 4000, memoryBytes: 4 * gibibyte };
const owner = (uid: string, share?: number): Owner => ({
  uid,
  requests,
  ...(share === undefined
    ? {}
    : { used: { cpuMilli: requests.cpuMilli * share, memoryBytes: requests.memoryBytes * share } }),
});

/** Returns the forecasts after sampling the owners every ten seconds for `minutes`. */
function watched(owners: readonly Owner[], minutes: number, known: Forecasts = {}, from = 0): Forecasts {
  let forecasts = known;
  for (let at = 0; at <= minutes * 6; at++)
    forecasts = updatedForecasts(forecasts, owners, {
      atMs: (from + at / 6) * 60_000,
      decay: defaultForecastDecay,
    });
  return forecasts;
}

test("a task's unused resources become reclaimable after some minutes, minus the margin", () => {
  const owners = [owner('a', 0.25)];
  expect(reclaimable(watched(owners, 0), owners, usualCaution).cpuMilli).toBe(0);
  const later = reclaimable(watched(owners, 60), owners, usualCaution);
  expect(later.cpuMilli).toBeGreaterThan(2700);
  expect(later.cpuMilli).toBeLessThan(2900);
  expect(later.memoryBytes / gibibyte).toBeCloseTo(later.cpuMilli / 1000, 1);
});

test('the margin withholds the unused resources of the owners that leave the most unused', () => {
  const owners = [owner('a', 0.1), owner('b', 0.5), owner('c', 0.8)];
  const forecasts = watched(owners, 60);
  const lent = (surging: number): number =>
    reclaimable(forecasts, owners, { ...usualForecast, surging }).cpuMilli / requests.cpuMilli;
  expect(lent(0)).toBeCloseTo(0.88 + 0.42 + 0.08, 1);
  expect(lent(0.5)).toBeCloseTo(0.42 + 0.08, 1);
  expect(lent(1)).toBe(0);
});

test('resources stop being reclaimable at the next sample after their owner uses them', () => {
  const calm = watched([owner('a', 0.25)], 60);
  const owners = [owner('a', 0.9)];
  expect(reclaimable(watched(owners, 0, calm, 61), owners, usualCaution)).toEqual(zeroAmounts);
});

test('unmeasured and deleted tasks contribute nothing', () => {
  const known = watched([owner('a', 0.25)], 60);
  expect(reclaimable(watched([owner('b')], 60), [owner('b')], usualCaution)).toEqual(zeroAmounts);
  expect(Object.keys(watched([], 0, known))).toEqual([]);
});

test('the reported amount changes in steps, drops immediately, and does not flap', () => {
  const node = { cpuMilli: 10_000, memoryBytes: 100 * gibibyte };
  const at = (before: number, now: number): number =>
    told({ ...zeroAmounts, cpuMilli: before }, { ...zeroAmounts, cpuMilli: now }, node).cpuMilli;
  expect([at(0, 999), at(0, 1000), at(0, 1734)]).toEqual([0, 1000, 1500]);
  expect([at(1000, 1900), at(1000, 800), at(1000, 749)]).toEqual([1000, 1000, 500]);
  expect(at(1000, 0)).toBe(0);
});
