/** Tests the computed status of a PodDisruptionBudget. */
import { describe, expect, it } from 'vitest';
import type { Job, PodDisruptionBudget, Task } from '../../../../api/kinds/resources.ts';
import { decideStatus } from '../../../../controllers/workloads/disruption/decide.ts';

const nowMs = Date.parse('2026-01-01T00:00:00Z');

const budget = (spec: object, status: object = {}): PodDisruptionBudget =>
  ({ metadata: { name: 'web', generation: 3 }, spec, status }) as unknown as PodDisruptionBudget;

const job = (spec: object): Job =>
  ({ metadata: { name: 'web' }, spec: { type: 'Service', ...spec }, status: {} }) as unknown as Job;

const tasks = (...phases: string[]): Task[] =>
  phases.map((phase) => ({ metadata: {}, spec: { job: 'web' }, status: { phase } })) as unknown as Task[];

const statusOf = (spec: object, members: Task[], of?: Job) =>
  decideStatus(budget(spec), { tasks: members, jobOf: () => of, nowMs });

describe('the status of a PodDisruptionBudget', () => {
  it('reports the expected, desired and healthy pods and the allowed disruptions', () => {
    const members = tasks('Running', 'Running', 'Running', 'Pending', 'Failed');
    expect(statusOf({ maxUnavailable: 2 }, members, job({ replicas: 4 }))).toMatchObject({
      observedGeneration: 3,
      expectedPods: 4,
      desiredHealthy: 2,
      currentHealthy: 3,
      disruptionsAllowed: 1,
      conditions: [{ type: 'DisruptionAllowed', status: 'True', reason: 'SufficientPods' }],
    });
  });

  it('counts existing tasks regardless of their owner if minAvailable is an integer', () => {
    expect(statusOf({ minAvailable: 2 }, tasks('Running', 'Running'))).toMatchObject({
      expectedPods: 2,
      disruptionsAllowed: 0,
      conditions: [{ status: 'False', reason: 'InsufficientPods' }],
    });
  });

  it('reports SyncFailed if maxUnavailable applies to tasks without a job', () => {
    expect(statusOf({ maxUnavailable: 1 }, tasks('Running'))).toMatchObject({
      disruptionsAllowed: 0,
      conditions: [{ status: 'False', reason: 'SyncFailed' }],
    });
  });

  it('allows no disruptions for a suspended job, which has no tasks', () => {
    expect(statusOf({ maxUnavailable: 1 }, [], job({ replicas: 3, suspend: true }))).toMatchObject({
      expectedPods: 0,
      disruptionsAllowed: 0,
    });
  });

  it('does not change when it is recomputed', () => {
    const first = statusOf({ minAvailable: 1 }, tasks('Running', 'Running'));
    const again = decideStatus(budget({ minAvailable: 1 }, first), {
      tasks: tasks('Running', 'Running'),
      jobOf: () => undefined,
      nowMs: nowMs + 60_000,
    });
    expect(again).toEqual(first);
  });
});
