/** Tests the status of a batch/v1 Job when the controller misses intermediate states. */
import { expect, test } from 'vitest';
import { conditionOf } from '../../../../api/meta/conditions.ts';
import { batchJobStatus } from '../../../../controllers/workloads/batch-job/status.ts';

test.each(['Complete', 'Failed'])('a resumed Job that is %s at once is no longer Suspended', (type) => {
  const status = batchJobStatus({ spec: { suspend: true }, status: {} } as never, {}, 0);
  const finished = { conditions: [{ type, status: 'True' }] };
  const { conditions } = batchJobStatus({ spec: {}, status } as never, finished as never, 1000);
  expect(conditionOf(conditions, 'Suspended')).toMatchObject({ status: 'False', reason: 'JobResumed' });
  expect(conditionOf(conditions, type)?.status).toBe('True');
});

test('a Job that created a pod has a startTime, even if it is suspended before its first status', () => {
  const job = { spec: { suspend: true }, status: {} } as never;
  expect(batchJobStatus(job, {}, 0).startTime).toBeUndefined();
  expect(batchJobStatus(job, { nextAttempts: '0:1' }, 0).startTime).toBeDefined();
});
