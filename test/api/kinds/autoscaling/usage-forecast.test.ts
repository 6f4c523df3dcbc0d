import { expect, test } from 'vitest';
import {
  expectedUse,
  forecastOf,
  mergedForecast,
  type UsageForecast,
  usageQuantile,
  withUse,
} from '../../../../api/kinds/autoscaling/usage-forecast.ts';

const minute = 60_000;
const none = { quantile: 0.98, margin: 0 };

/** Adds one usage sample per minute to the forecast, starting at minute `from`. */
function after(forecast: UsageForecast, amounts: readonly number[], from = 1): UsageForecast {
  return amounts.reduce((sum, amount, at) => withUse(sum, { amount, atMs: (from + at) * minute }), forecast);
}

const steady = (amount: number, minutes: number): number[] => Array(minutes).fill(amount);

test("the forecast starts at the task's request and gradually approaches its observed usage", () => {
  const fresh = forecastOf(4000, 0);
  expect(expectedUse(fresh, none)).toBe(4000);
  expect(expectedUse(after(fresh, steady(1000, 5)), none)).toBeCloseTo(2500);
  expect(expectedUse(after(fresh, steady(1000, 120)), none)).toBeLessThan(1051);
});

test('the forecast rises with the first higher sample and falls only over many samples', () => {
  const calm = after(forecastOf(4000, 0), steady(1000, 600));
  const grown = after(calm, [3000], 601);
  expect(expectedUse(grown, none)).toBe(3000);
  expect(expectedUse(after(grown, [1000], 602), none)).toBeGreaterThan(2700);
  expect(expectedUse(after(grown, steady(1000, 120), 602), none)).toBeLessThan(1051);
});

test('a high quantile covers a peak that lasts two hours each day', () => {
  const day = [...steady(3000, 120), ...steady(500, 22 * 60)];
  const week = after(forecastOf(4000, 0), Array.from({ length: 3 }, () => day).flat());
  expect(expectedUse(week, none)).toBeLessThan(1000);
  expect(usageQuantile(week, 0.995)).toBeGreaterThanOrEqual(3000);
});

test('a quantile overestimates the true quantile by at most 5%', () => {
  const mixed = after(
    forecastOf(0, 0),
    Array.from({ length: 100 }, (_, at) => (at + 1) * 10),
  );
  for (const share of [0.1, 0.5, 0.9, 1]) {
    expect(usageQuantile(mixed, share)).toBeGreaterThanOrEqual(share * 1000);
    expect(usageQuantile(mixed, share)).toBeLessThan(share * 1000 * 1.05 + 100);
  }
  expect(usageQuantile(forecastOf(7, 0), 0.9)).toBe(0);
});

test('the forecast survives serialization, invalid samples and clock jumps', () => {
  const known = after(forecastOf(4000, 0), steady(1000, 60));
  expect(JSON.parse(JSON.stringify(known))).toEqual(known);
  expect(withUse(known, { amount: Number.NaN, atMs: 61 * minute })).toBe(known);
  expect(withUse(known, { amount: -1, atMs: 61 * minute })).toBe(known);
  const back = withUse(known, { amount: 1000, atMs: 0 });
  expect(expectedUse(back, none)).toBe(expectedUse(known, none));
  const later = withUse(back, { amount: 1000, atMs: 1e15 });
  expect(expectedUse(later, none)).toBeLessThan(1051);
});

test('a merged forecast combines the samples and the peaks of all tasks', () => {
  const [low, high] = [after(forecastOf(0, 0), steady(100, 90)), after(forecastOf(0, 0), steady(800, 10))];
  const both = mergedForecast([low, high]);
  expect(both.peak).toBe(800);
  expect(usageQuantile(both, 0.5)).toBeLessThan(106);
  expect(usageQuantile(both, 0.95)).toBeGreaterThanOrEqual(800);
  expect(mergedForecast([])).toEqual(forecastOf(0, 0));
});
