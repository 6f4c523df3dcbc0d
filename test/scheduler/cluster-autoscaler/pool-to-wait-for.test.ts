import { expect, test } from 'vitest';
import { healthOf } from '../../../api/kinds/health/health.ts';
import type { NodePool, Task } from '../../../api/kinds/resources.ts';
import { poolToWaitFor } from '../../../scheduler/cluster-autoscaler/pool-to-wait-for.ts';
import type { Explanation } from '../../../scheduler/core/explain.ts';
import { pendingOf } from '../../../scheduler/pending-status.ts';

const pool = {
  metadata: { name: 'large' },
  spec: { max: 1, template: { cpu: '16', memory: '64Gi', taints: [] } },
} as unknown as NodePool;
const explanation: Explanation = {
  reason: 'Unschedulable',
  message: '',
  total: 1,
  rejected: [],
  tooLarge: true,
};

test.each([
  ['fits a machine of a pool', 'Progressing', { cpu: '8', minutes: 5, nodeSelector: {} }],
  ['has waited too long for that machine', 'Unavailable', { cpu: '8', minutes: 11, nodeSelector: {} }],
  ['is too large for every pool', 'Unavailable', { cpu: '32', minutes: 5, nodeSelector: {} }],
  ['selects no pool', 'Unavailable', { cpu: '8', minutes: 5, nodeSelector: { disk: 'ssd' } }],
])('a batch task that fits no node and %s is %s', (_case, state, { cpu, minutes, nodeSelector }) => {
  const task = {
    apiVersion: 'gantry.dev/v1',
    kind: 'Task',
    metadata: { name: 'train', creationTimestamp: new Date(0).toISOString() },
    spec: {
      restartPolicy: 'Never',
      nodeSelector,
      containers: [{ name: 'main', resources: { requests: { cpu } } }],
    },
  } as unknown as Task;
  const nodePool = poolToWaitFor(task, explanation, [pool]);
  task.status = { phase: 'Pending', pending: pendingOf({ ...explanation, nodePool }, undefined, 0) };
  expect(healthOf(task, { nowMs: minutes * 60_000 })?.state).toBe(state);
});
