/** Tests the decisions of the workflow controller about one step. */
import { expect, test, vi } from 'vitest';
import type { Job } from '../../../../api/kinds/resources.ts';
import { decideServiceJob } from '../../../../controllers/workflows/workflow/decide.ts';

test('the EndpointSlices of a service step are checked only until the step is ready', () => {
  const job = { metadata: {}, spec: { type: 'Service', replicas: 1 }, status: { readyReplicas: 1 } } as Job;
  const state = { isNeeded: true, isStopping: false, isPublished: vi.fn(() => true) };
  expect(decideServiceJob(job, { ...state, isReady: false })).toEqual({ change: { ready: true } });
  expect(decideServiceJob(job, { ...state, isReady: true })).toBeUndefined();
  expect(state.isPublished).toHaveBeenCalledOnce();
});
