import { expect, test } from 'vitest';
import {
  type Margin,
  marginAfterEviction,
  marginAfterTime,
  newMargin,
} from '../../../nodeagent/overcommit/margin.ts';

const hourMs = 3600_000;
const budget = 0.01;

/**
 * Returns the safety margin after `days` with `guests` overcommitted tasks and one eviction every `endEvery`
 * hours.
 */
function marginAfter(days: number, overcommitted: number, endEvery = Number.POSITIVE_INFINITY): Margin {
  let margin = newMargin(0);
  for (let hour = 1; hour <= days * 24; hour++) {
    margin = marginAfterTime(margin, { atMs: hour * hourMs, overcommitted, budget });
    if (hour % endEvery === 0) margin = marginAfterEviction(margin, budget);
  }
  return margin;
}

test('the margin grows with each eviction above the budget, until nothing is reclaimed', () => {
  expect(marginAfter(1, 10, 12).surging).toBeGreaterThan(newMargin(0).surging * 1.5);
  expect(marginAfter(30, 10, 24).surging).toBe(1);
});

test('the margin shrinks slowly while evictions stay within the budget', () => {
  const month = marginAfter(30, 200, 24);
  expect(month.surging).toBeLessThan(newMargin(0).surging * 0.8);
  expect(marginAfter(365, 200).surging).toBe(0.1);
});

test('a clock that is set back changes nothing', () => {
  const margin = marginAfter(1, 10);
  expect(marginAfterTime(margin, { atMs: 0, overcommitted: 10, budget }).surging).toBe(margin.surging);
});
