import { expect, it } from 'vitest';
import type { Deployment, Job, ReplicaSet } from '../../../api/kinds/resources.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import { deploymentStatus } from '../../../controllers/deployment/status.ts';
import { podHashLabel } from '../../../controllers/workloads/job-of.ts';

it('a completed rollout stays complete when pods are lost', () => {
  const labels = { [podHashLabel]: 'abc' };
  const template = { metadata: { labels } };
  const current = { metadata: { name: 'web-abc', labels }, spec: { template } } as unknown as ReplicaSet;
  const job = { metadata: {}, spec: { template, update: {} }, status: {} } as unknown as Job;
  const statusWith = (availableReplicas: number, status: object): Deployment['status'] => {
    const counts = { replicas: 2, readyReplicas: availableReplicas, availableReplicas };
    const deployment = { metadata: {}, spec: { replicas: 2, strategy: { type: 'Recreate' } }, status };
    const observed = { deployment: deployment as unknown as Deployment, current, job, nowMs: 0 };
    return deploymentStatus({ ...observed, all: counts, ofCurrent: counts });
  };
  const reasonOf = ({ conditions }: Deployment['status']) => conditionOf(conditions, 'Progressing')?.reason;
  expect(reasonOf(statusWith(1, {}))).toBe('ReplicaSetUpdated');
  const done = statusWith(2, {});
  expect(reasonOf(done)).toBe('NewReplicaSetAvailable');
  expect(reasonOf(statusWith(0, done))).toBe('NewReplicaSetAvailable');
});
