import { expect, test } from 'vitest';
import {
  expectedUsage,
  initialForecast,
  type UsageForecast,
  usageQuantile,
  withObservation,
} from '../../../../api/kinds/autoscaling/usage-forecast.ts';

const minute = 60_000;
const none = { quantile: 0.98, margin: 0 };

/** Adds one usage sample per minute to the forecast, starting at minute `from`. */
function after(forecast: UsageForecast, amounts: readonly number[], from = 1): UsageForecast {
  return amounts.reduce(
    (sum, amount, at) => withObservation(sum, { amount, atMs: (from + at) * minute }),
    forecast,
  );
}

const steady = (amount: number, minutes: number): number[] => Array(minutes).fill(amount);

test("the forecast starts at the task's request and gradually approaches its observed usage", () => {
  const fresh = initialForecast(4000, 0);
  expect(expectedUsage(fresh, none)).toBe(4000);
  expect(expectedUsage(after(fresh, steady(1000, 5)), none)).toBeCloseTo(2500);
  expect(expectedUsage(after(fresh, steady(1000, 120)), none)).toBeLessThan(1051);
});

test('the forecast rises with the first higher sample and falls only over many samples', () => {
  const calm = after(initialForecast(4000, 0), steady(1000, 600));
  const grown = after(calm, [3000], 601);
  expect(expectedUsage(grown, none)).toBe(3000);
  expect(expectedUsage(after(grown, [1000], 602), none)).toBeGreaterThan(2700);
  expect(expectedUsage(after(grown, steady(1000, 120), 602), none)).toBeLessThan(1051);
});

test('a high quantile covers a peak that lasts two hours each day', () => {
  const day = [...steady(3000, 120), ...steady(500, 22 * 60)];
  const week = after(initialForecast(4000, 0), Array.from({ length: 3 }, () => day).flat());
  expect(expectedUsage(week, none)).toBeLessThan(1000);
  expect(usageQuantile(week, 0.995)).toBeGreaterThanOrEqual(3000);
});

test('a quantile overestimates the true quantile by at most 5%', () => {
  const mixed = after(
    initialForecast(0, 0),
    Array.from({ length: 100 }, (_, at) => (at + 1) * 10),
  );
  for (const share of [0.1, 0.5, 0.9, 1]) {
    expect(usageQuantile(mixed, share)).toBeGreaterThanOrEqual(share * 1000);
    expect(usageQuantile(mixed, share)).toBeLessThan(share * 1000 * 1.05 + 100);
  }
  expect(usageQuantile(initialForecast(7, 0), 0.9)).toBe(0);
});

test('the forecast survives serialization, invalid samples and clock jumps', () => {
  const known = after(initialForecast(4000, 0), steady(1000, 60));
  expect(JSON.parse(JSON.stringify(known))).toEqual(known);
  expect(withObservation(known, { amount: Number.NaN, atMs: 61 * minute })).toBe(known);
  expect(withObservation(known, { amount: -1, atMs: 61 * minute })).toBe(known);
  const back = withObservation(known, { amount: 1000, atMs: 0 });
  expect(expectedUsage(back, none)).toBe(expectedUsage(known, none));
  const later = withObservation(back, { amount: 1000, atMs: 1e15 });
  expect(expectedUsage(later, none)).toBeLessThan(1051);
});
