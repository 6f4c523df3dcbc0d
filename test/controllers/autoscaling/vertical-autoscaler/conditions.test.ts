/** Tests the conditions that the vertical autoscaler sets on a job. */
import { expect, it } from 'vitest';
import type { Job } from '../../../../api/kinds/resources.ts';
import { conditionOf } from '../../../../api/meta/conditions.ts';
import { withSizing } from '../../../../controllers/autoscaling/vertical-autoscaler/conditions.ts';

function sizedWith(scaledBy: string[], conditions?: Job['status']['conditions']) {
  const containers = [{ name: 'main', uncappedTarget: { cpu: '4' } }];
  const status = { recommendation: { containers, scaledBy }, conditions };
  const job = { spec: { resources: { mode: 'Auto' } }, status } as unknown as Job;
  return withSizing(job, { plan: { resizes: [], waiting: [] }, refusal: undefined }, 0);
}

it('the condition names the resources that the job scales on, instead of reporting OutOfBounds', () => {
  expect(conditionOf(sizedWith([]), 'RightSized')?.reason).toBe('OutOfBounds');
  const byCpu = sizedWith(['cpu']);
  expect(conditionOf(byCpu, 'RightSized')).toMatchObject({
    status: 'True',
    reason: 'ScaledByUse',
    message: expect.stringContaining("keep the template's cpu request because"),
  });
  expect(conditionOf(sizedWith(['cpu', 'memory'], byCpu), 'RightSized')?.message).toContain(
    'cpu and memory requests because',
  );
});

it('a new job without a sizing policy gets no list of conditions, which would cost a write', () => {
  const job = { spec: {}, status: {} } as unknown as Job;
  expect(withSizing(job, { plan: { resizes: [], waiting: [] }, refusal: undefined }, 0)).toBeUndefined();
});
