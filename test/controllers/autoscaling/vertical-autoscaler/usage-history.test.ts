import { expect, it } from 'vitest';
import type { MeasuredTasks } from '../../../../controllers/autoscaling/vertical-autoscaler/measured.ts';
import { withMeasured } from '../../../../controllers/autoscaling/vertical-autoscaler/usage-history.ts';

function using(amount: number): MeasuredTasks {
  const uses = { times: [{ amount, seconds: 60 }], peak: amount };
  return { containers: new Map([['main', { cpu: uses, memory: uses }]]), runs: 0 } as MeasuredTasks;
}

it.each([-30, 30])('a clock jump of %i days neither decays the peak nor counts as observed time', (days) => {
  const nowMs = Date.UTC(2030, 0, 1);
  const before = withMeasured(undefined, using(1000), nowMs);
  const { memory, seconds } = withMeasured(before, using(10), nowMs + days * 86_400_000)!.containers['main']!;
  expect(memory.peak).toBeGreaterThan(990);
  expect(seconds).toBeLessThanOrEqual(300);
});
