import { expect, it } from 'vitest';
import type { Deployment, ReplicaSet } from '../../../../api/kinds/resources.ts';
import { conditionOf } from '../../../../api/meta/conditions.ts';
import { deploymentStatus } from '../../../../controllers/workloads/deployment/status.ts';

it('a completed rollout stays complete when pods are lost', () => {
  const statusWith = (availableReplicas: number, status: object): Deployment['status'] => {
    const counts = { replicas: 2, readyReplicas: availableReplicas, availableReplicas };
    const current = { metadata: { name: 'web-abc' }, spec: { replicas: 2 }, status: counts };
    const deployment = { metadata: {}, spec: { replicas: 2, strategy: { type: 'Recreate' } }, status };
    return deploymentStatus(deployment as Deployment, { current: current as ReplicaSet, old: [] }, 0);
  };
  const reasonOf = ({ conditions }: Deployment['status']) => conditionOf(conditions, 'Progressing')?.reason;
  expect(reasonOf(statusWith(1, {}))).toBe('ReplicaSetUpdated');
  const done = statusWith(2, {});
  expect(reasonOf(done)).toBe('NewReplicaSetAvailable');
  expect(reasonOf(statusWith(0, done))).toBe('NewReplicaSetAvailable');
});
