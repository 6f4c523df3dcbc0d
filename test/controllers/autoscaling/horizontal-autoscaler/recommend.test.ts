/** Tests how an autoscaler turns the replica counts that its metrics propose into a recommendation. */
import { describe, expect, it } from 'vitest';
import type { History } from '../../../../controllers/autoscaling/horizontal-autoscaler/limits.ts';
import {
  type MetricFailure,
  type Proposal,
  recommend,
} from '../../../../controllers/autoscaling/horizontal-autoscaler/recommend.ts';

const nowMs = Date.parse('2030-01-01T12:00:00Z');
const secondsAgo = (seconds: number): number => nowMs - seconds * 1000;
const asks = (replicas: number): Proposal => ({
  replicas,
  what: 'cpu resource',
  status: { type: 'Resource' },
});
const unknown: MetricFailure = { reason: 'FailedGetResourceMetric', message: 'nobody answers' };

interface Case {
  has: number;
  answers: (Proposal | MetricFailure)[];
  behavior?: object;
  history?: Partial<History>;
}

function decide({ has, answers: metricResults, behavior, history = {} }: Case) {
  const { replicas, conditions } = recommend({
    limits: { minReplicas: 2, maxReplicas: 10, ...(behavior ? { behavior } : {}) },
    current: has,
    metricResults,
    atMs: nowMs,
    history: { recommendations: [], changes: [], ...history },
  });
  const reasons = Object.fromEntries(
    Object.entries(conditions).map(([type, { status, reason }]) => [type, `${status} ${reason}`]),
  );
  return { replicas, ...reasons };
}

const pods = (value: number, periodSeconds = 60) => ({ policies: [{ type: 'Pods', value, periodSeconds }] });

describe('an autoscaler', () => {
  it.each<[string, Case, object]>([
    [
      'follows the metric that asks for most',
      { has: 3, answers: [asks(4), asks(5), asks(2)] },
      { replicas: 5 },
    ],
    [
      'says when there is nothing to do',
      { has: 4, answers: [asks(4)] },
      {
        replicas: 4,
        AbleToScale: 'True ReadyForNewScale',
        ScalingActive: 'True ValidMetricFound',
        ScalingLimited: 'False DesiredWithinRange',
      },
    ],
    [
      'never goes beyond its limits',
      { has: 8, answers: [asks(40)] },
      { replicas: 10, AbleToScale: 'True SucceededRescale', ScalingLimited: 'True TooManyReplicas' },
    ],
    ['enforces its limits even without metrics', { has: 1, answers: [unknown] }, { replicas: 2 }],
    [
      'at most doubles without a scaling policy',
      { has: 2, answers: [asks(9)] },
      { replicas: 4, ScalingLimited: 'True ScaleUpLimit' },
    ],
    [
      'does not scale down while a metric is unknown',
      { has: 5, answers: [asks(2), unknown] },
      { replicas: 5, ScalingActive: 'False FailedGetResourceMetric' },
    ],
    ['scales up while a metric is unknown', { has: 5, answers: [asks(7), unknown] }, { replicas: 7 }],
    [
      'ignores a target that is scaled to zero',
      { has: 0, answers: [] },
      { replicas: 0, ScalingActive: 'False ScalingDisabled' },
    ],
    [
      'scales down only to the highest recommendation of the last five minutes',
      { has: 8, answers: [asks(3)], history: { recommendations: [{ atMs: secondsAgo(200), replicas: 6 }] } },
      { replicas: 6 },
    ],
    [
      'says why it waits',
      { has: 8, answers: [asks(3)], history: { recommendations: [{ atMs: secondsAgo(200), replicas: 8 }] } },
      { replicas: 8, AbleToScale: 'True ScaleDownStabilized' },
    ],
    [
      'returns to a recent higher recommendation if behavior is unset',
      { has: 3, answers: [asks(3)], history: { recommendations: [{ atMs: secondsAgo(200), replicas: 5 }] } },
      { replicas: 5, AbleToScale: 'True SucceededRescale' },
    ],
    [
      'does not return to a recent higher recommendation if behavior is set',
      {
        has: 3,
        answers: [asks(3)],
        behavior: { scaleUp: pods(9) },
        history: { recommendations: [{ atMs: secondsAgo(200), replicas: 5 }] },
      },
      { replicas: 3 },
    ],
    [
      'counts earlier scaling within the period of a policy',
      {
        has: 5,
        answers: [asks(10)],
        behavior: { scaleUp: pods(3) },
        history: { changes: [{ atMs: secondsAgo(30), replicas: 2 }] },
      },
      { replicas: 6, ScalingLimited: 'True ScaleUpLimit' },
    ],
    [
      'does not go down where that is switched off',
      { has: 5, answers: [asks(2)], behavior: { scaleDown: { ...pods(1), selectPolicy: 'Disabled' } } },
      { replicas: 5, ScalingLimited: 'True ScaleDownLimit' },
    ],
  ])('%s', (_what, question, expected) => {
    expect(decide(question)).toMatchObject(expected);
  });
});
