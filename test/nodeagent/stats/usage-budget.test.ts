import { expect, it } from 'vitest';
import type { Task } from '../../../api/kinds/resources.ts';
import { UsageBudget } from '../../../nodeagent/stats/usage-budget.ts';

const due = ['2026-01-02', '2026-01-01', undefined].map((time) => ({
  task: { status: { usage: time && { time } } } as Task,
}));

it('a small cluster gets every report', () => {
  expect(new UsageBudget(0).take(due, 0, 0)).toEqual(due);
});

it('a large cluster gets the oldest reports at its rate, and a quiet time saves up none', () => {
  const budget = new UsageBudget(0.5);
  const counts = [0, 1, 2, 3, 4, 5, 6].map((step) => budget.take(due, 40_000, step * 10_000).length);
  expect(counts).toEqual([0, 0, 1, 0, 0, 0, 1]);
  budget.take([], 40_000, 460_000);
  expect(budget.take(due, 5000, 470_000)).toEqual([due[2], due[1]]);
});
