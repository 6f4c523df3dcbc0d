/**
 * Tests the replica count that is computed from pod usage. The numbers come from the Kubernetes documentation
 * of the HPA algorithm.
 */
import { describe, expect, it } from 'vitest';
import type { Task } from '../../../../api/kinds/resources.ts';
import {
  type Goal,
  type MeasuredPod,
  replicasByUsage,
} from '../../../../controllers/autoscaling/horizontal-autoscaler/pod-usage.ts';

const nowMs = Date.parse('2030-01-01T12:00:00Z');
const before = (seconds: number): string => new Date(nowMs - seconds * 1000).toISOString();

interface Pod {
  uses?: number;
  phase?: string;
  isReady?: boolean;
  ageSeconds?: number;
}

const pod = ({ uses, phase = 'Running', isReady = true, ageSeconds = 3600 }: Pod): MeasuredPod => ({
  task: {
    metadata: { name: 'p' },
    status: {
      phase,
      startTime: before(ageSeconds),
      conditions: [
        { type: 'Ready', status: isReady ? 'True' : 'False', lastTransitionTime: before(ageSeconds - 1) },
      ],
    },
  } as unknown as Task,
  request: 1000,
  ...(uses === undefined ? {} : { sample: { value: uses, timestampMs: nowMs, windowMs: 10_000 } }),
});

const asked = (pods: Pod[], goal: Goal = { utilization: 50 }, isCpu = true) =>
  replicasByUsage({
    pods: pods.map(pod),
    goal,
    isCpu,
    nowMs,
    current: pods.length,
    tolerance: { up: 0.1, down: 0.1 },
  });

describe('a workload gets', () => {
  it.each<[string, Pod[], number]>([
    ['twice the pods when they use twice as much as they should', [{ uses: 1000 }, { uses: 1000 }], 4],
    ['half of them when they use half', [{ uses: 250 }, { uses: 250 }], 1],
    ['the same count within the 10% tolerance', [{ uses: 540 }, { uses: 540 }], 2],
    ['a smaller scale-down if a pod has no sample', [{ uses: 100 }, { uses: 100 }, { uses: 100 }, {}], 3],
    ['a smaller scale-up if a pod has no sample', [{ uses: 1000 }, { uses: 1000 }, {}], 4],
    [
      'no pods for one that is only starting',
      [{ uses: 600 }, { uses: 900, isReady: false, ageSeconds: 20 }],
      2,
    ],
    ['a count that ignores failed pods', [{ uses: 1000 }, { uses: 1, phase: 'Failed' }], 2],
  ])('%s', (_what, pods, replicas) => {
    expect(asked(pods)?.replicas).toBe(replicas);
  });

  it('as many pods as an average value target requires', () => {
    expect(asked([{ uses: 300 }, { uses: 500 }], { average: 200 }, false)).toEqual({
      replicas: 4,
      average: 400,
    });
  });

  it('no recommendation while no pod has a sample', () => {
    expect(asked([{}, { phase: 'Pending' }])).toBeUndefined();
  });
});
