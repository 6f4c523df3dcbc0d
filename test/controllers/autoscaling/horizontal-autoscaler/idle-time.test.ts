import { expect, test } from 'vitest';
import type { Job } from '../../../../api/kinds/resources.ts';
import { AutoscalingState } from '../../../../controllers/autoscaling/horizontal-autoscaler/job-autoscaler.ts';

test('the idle time restarts at a new demand, and at a new idleAfter', () => {
  const state = new AutoscalingState();
  const idleMs = (idleAfter: string, lastDemandTime: string, atMs: number) =>
    state.idleMs(
      'default/web',
      { spec: { scale: { idleAfter } }, status: { scale: { lastDemandTime } } } as Job,
      atMs,
    );
  expect(idleMs('1h', 'first', 0)).toBe(0);
  expect(idleMs('1h', 'first', 300_000)).toBe(300_000);
  expect(idleMs('1m', 'first', 301_000)).toBe(0);
  expect(idleMs('1m', 'first', 302_000)).toBe(1000);
  expect(idleMs('1m', 'second', 303_000)).toBe(0);
});
