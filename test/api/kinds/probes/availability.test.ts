import { describe, expect, it } from 'vitest';
import {
  availabilityIn,
  budgetLeft,
  burnRate,
  dayMs,
  type History,
  hourMs,
  percent,
  recordCheckResult,
} from '../../../../api/kinds/probes/availability.ts';

const startMs = Date.parse('2030-01-01T00:00:00Z');
const periodMs = 30_000;

/**
 * Records `count` probe results, one every 30 s from `fromMs`. `isGood` decides by its index whether a result
 * is a success.
 */
function withResults(
  history: History,
  { fromMs, count, isGood }: { fromMs: number; count: number; isGood: (at: number) => boolean },
) {
  let next = history;
  for (let at = 0; at < count; at++) next = recordCheckResult(next, isGood(at), fromMs + at * periodMs);
  return next;
}

describe('the history of a probe', () => {
  it('stays small, and reports availability over an hour and over a month', () => {
    const history = withResults({}, { fromMs: startMs, count: 40 * 2880, isGood: (at) => at % 2880 !== 0 });
    const nowMs = startMs + 40 * dayMs - periodMs;
    expect(JSON.stringify(history).length).toBeLessThan(5000);
    expect(availabilityIn(history, hourMs, nowMs)).toBe(1);
    expect(availabilityIn(history, 30 * dayMs, nowMs)).toBeCloseTo(1 - 1 / 2880, 8);
    expect(percent(0.99999999)).toBe('99.999%');
  });

  it('survives a clock that briefly jumps a year ahead or a day back', () => {
    const before = withResults({}, { fromMs: startMs, count: 10 * 2880, isGood: () => true });
    const nowMs = startMs + 10 * dayMs;
    const jumped = recordCheckResult(before, false, nowMs + 365 * dayMs);
    const after = recordCheckResult(jumped, true, nowMs);
    expect(availabilityIn(after, 30 * dayMs, nowMs)).toBe(1);
    expect(after.days).toHaveLength(11);
    const behind = recordCheckResult(after, true, nowMs - dayMs);
    expect(behind.days?.length).toBeGreaterThanOrEqual(10);
  });
});

describe('an availability objective of 99.9%', () => {
  const objective = '99.9%';
  const nowMs = startMs + 30 * dayMs - periodMs;

  it('has an error budget of 43 minutes a month', () => {
    const bad = 43; // The error budget is 86.4 failed results.
    const history = withResults({}, { fromMs: startMs, count: 30 * 2880, isGood: (at) => at % 2000 !== 0 });
    expect(budgetLeft(history, { objective, periodSeconds: 30 }, nowMs)).toBeCloseTo(1 - (bad + 1) / 86.4, 1);
    expect(burnRate(history, objective, nowMs)).toBeUndefined();
  });

  it('reports a burn rate during failures, and none after they end', () => {
    const fromMs = nowMs - 2 * hourMs;
    const failing = withResults({}, { fromMs, count: 240, isGood: (at) => at < 200 });
    expect(burnRate(failing, objective, fromMs + 240 * periodMs)).toBeGreaterThan(14.4);
    const over = withResults(failing, {
      fromMs: fromMs + 240 * periodMs,
      count: 24 * 120,
      isGood: () => true,
    });
    expect(burnRate(over, objective, fromMs + 240 * periodMs + dayMs)).toBeUndefined();
    expect(
      burnRate(withResults({}, { fromMs, count: 3, isGood: () => false }), objective, fromMs + 90_000),
    ).toBeUndefined();
  });
});
