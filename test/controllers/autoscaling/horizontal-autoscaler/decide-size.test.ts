// @module-tag ci
/** Tests how many tasks a job with `spec.scale` gets. The tests pass the time explicitly. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { desiredTaskCount } from '../../../../api/kinds/jobs/job-state.ts';
import type { Job } from '../../../../api/kinds/resources.ts';
import {
  decideSize,
  metricsOf,
  type SizeInput,
} from '../../../../controllers/autoscaling/horizontal-autoscaler/decide-size.ts';
import { Histories } from '../../../../controllers/autoscaling/horizontal-autoscaler/histories.ts';
import type {
  MetricFailure,
  Proposal,
} from '../../../../controllers/autoscaling/horizontal-autoscaler/recommend.ts';

const jobOf = (scale: object, status: object = {}): Job =>
  ({
    metadata: { namespace: 'default', name: 'web' },
    spec: { type: 'Service', scale: { min: 1, idleAfter: '5m', ...scale } },
    status,
  }) as unknown as Job;

const asks = (replicas: number, averageUtilization = 90): Proposal => ({
  replicas,
  what: 'cpu resource',
  status: { type: 'Resource', resource: { name: 'cpu', current: { averageUtilization } } },
});
const unknown: MetricFailure = { reason: 'FailedGetResourceMetric', message: 'nobody answers' };
const nowMs = Date.parse('2030-01-01T00:00:00Z');

function decide(job: Job, more: Partial<SizeInput> = {}) {
  const metrics = metricsOf(job.spec.scale!);
  const history = { recommendations: [], changes: [] };
  return decideSize({
    job,
    metrics,
    metricResults: [],
    history,
    idleMs: 0,
    canWake: true,
    atMs: 0,
    nowMs,
    ...more,
  });
}

describe('an autoscaled job', () => {
  it('reports the reason for its replica count', () => {
    const { scale, conditions } = decide(jobOf({ max: 9, cpu: '60%' }, { scale: { replicas: 2 } }), {
      metricResults: [asks(3)],
    });
    expect(scale).toEqual({
      replicas: 3,
      reason: 'cpu was 90% (target 60%)',
      lastScaleTime: '2030-01-01T00:00:00Z',
      metrics: [{ name: 'cpu', current: '90%', target: '60%' }],
    });
    expect(conditions['ScalingActive']).toEqual({
      status: 'True',
      reason: 'ValidMetricFound',
      message: 'the replica count is calculated from cpu',
    });
  });

  it('reports metric values in a readable format', () => {
    const current = { averageValue: '19307m' };
    const told = {
      ...asks(4),
      status: { type: 'Pods', pods: { metric: { name: 'rps' }, current } } as const,
    };
    const { scale } = decide(jobOf({ max: 9, perReplica: { rps: '5' } }), { metricResults: [told] });
    expect(scale.reason).toBe('rps was 19.3 (target 5)');
  });

  it('keeps its replica count while metrics are unavailable, and reports the failure', () => {
    const { scale, conditions } = decide(jobOf({ max: 9 }, { scale: { replicas: 4 } }), {
      metricResults: [unknown],
    });
    expect([scale.replicas, conditions['ScalingActive']]).toEqual([4, { status: 'False', ...unknown }]);
  });

  it('scales to zero when idle, and to one when a client connects', () => {
    const job = jobOf({ min: 0, max: 9 }, { scale: { replicas: 1, lastDemandTime: '2030-01-01T00:00:00Z' } });
    expect(decide(job, { metricResults: [asks(1, 0)], idleMs: 299_999 }).scale.replicas).toBe(1);
    const asleep = decide(job, { metricResults: [asks(1, 0)], idleMs: 300_000 }).scale;
    expect(asleep).toEqual({
      replicas: 0,
      reason: "no client connected to the job's Service for 5m",
      lastScaleTime: '2030-01-01T00:00:00Z',
    });
    expect(decide(jobOf({ min: 0, max: 9 }, { scale: asleep })).scale).toMatchObject(asleep);
    const demanded = { ...asleep, lastDemandTime: '2030-01-01T01:00:00Z' };
    expect(decide(jobOf({ min: 0, max: 9 }, { scale: demanded })).scale).toMatchObject({
      replicas: 1,
      reason: "a client connected to the job's Service",
    });
  });

  it('reports when a change of min or max rescaled it', () => {
    const scale = { replicas: 0, reason: "no client connected to the job's Service for 5m" };
    expect(decide(jobOf({ min: 2, max: 2 }, { scale }), { metricResults: [asks(2)] }).scale).toMatchObject({
      replicas: 2,
      reason: 'spec.scale.min or spec.scale.max changed',
    });
  });

  it('keeps one task if no connection could scale it up from zero', () => {
    const job = jobOf({ min: 0, max: 1 }, { scale: { replicas: 1 } });
    const { scale, conditions } = decide(job, { idleMs: 1e9, canWake: false });
    expect([scale.replicas, conditions['ScalingLimited']?.reason]).toEqual([1, 'NobodyCouldWakeIt']);
  });

  it('lists all its metrics when it scales down', () => {
    const current = { averageValue: '0' };
    const quiet = {
      ...asks(0),
      status: { type: 'Pods', pods: { metric: { name: 'rps' }, current } } as const,
    };
    const job = jobOf({ max: 9, cpu: '80%', perReplica: { rps: '5' } }, { scale: { replicas: 4 } });
    expect(decide(job, { metricResults: [asks(1, 3), quiet] }).scale.reason).toBe(
      'cpu was 3% (target 80%); rps was 0 (target 5)',
    );
  });

  it('scales up one step for a single spike, and back down after the stabilization window', () => {
    const histories = new Histories();
    const sizes = [2];
    for (let round = 0; round < 25; round++) {
      const [atMs, current] = [round * 15_000, sizes.at(-1)!];
      const { scale, recommended } = decide(jobOf({ max: 100 }, { scale: { replicas: current } }), {
        metricResults: [asks(round === 1 ? 1e9 : 2)],
        history: histories.of('web', current, atMs),
        atMs,
      });
      histories.add('web', { recommended, change: scale.replicas - current, atMs });
      if (scale.replicas !== current) sizes.push(scale.replicas);
    }
    expect(sizes).toEqual([2, 6, 2]);
  });

  it('does not flap when its metrics are noisy, missing or extreme', async () => {
    const noise = fc.oneof(
      fc.integer({ min: 1, max: 12 }),
      fc.constantFrom(0, 1e9, Number.POSITIVE_INFINITY),
      fc.constant('unknown' as const),
    );
    await fc.assert(
      fc.property(fc.array(noise, { minLength: 240, maxLength: 240 }), (asked) => {
        const histories = new Histories();
        let job = jobOf({ max: 10 }, { scale: { replicas: 3 } });
        let [turns, way] = [0, 0];
        for (const [round, replicas] of asked.entries()) {
          const atMs = round * 15_000;
          const current = desiredTaskCount(job);
          const size = decide(job, {
            metricResults: [replicas === 'unknown' ? unknown : asks(replicas)],
            history: histories.of('web', current, atMs),
            atMs,
          });
          const change = size.scale.replicas - current;
          histories.add('web', { recommended: size.recommended, change, atMs });
          expect(size.scale.replicas).toBeGreaterThanOrEqual(1);
          expect(size.scale.replicas).toBeLessThanOrEqual(10);
          if (change !== 0 && Math.sign(change) !== way) turns++;
          if (change !== 0) way = Math.sign(change);
          job = jobOf({ max: 10 }, { scale: size.scale });
        }
        // An hour has twelve five-minute windows. In each, the job can scale down once and up again once.
        expect(turns).toBeLessThanOrEqual(24);
      }),
      { seed: 15, numRuns: 60 },
    );
  });
});
