/** What an autoscaler does with the numbers that its metrics ask for. */
import { describe, expect, it } from 'vitest';
import type { History } from '../../../controllers/horizontal-autoscaler/limits.ts';
import {
  type Failure,
  type Proposal,
  recommend,
} from '../../../controllers/horizontal-autoscaler/recommend.ts';

const nowMs = Date.parse('2030-01-01T12:00:00Z');
const secondsAgo = (seconds: number): number => nowMs - seconds * 1000;
const asks = (replicas: number): Proposal => ({
  replicas,
  what: 'cpu resource',
  status: { type: 'Resource' },
});
const unknown: Failure = { reason: 'FailedGetResourceMetric', message: 'nobody answers' };

interface Case {
  has: number;
  answers: (Proposal | Failure)[];
  behavior?: object;
  history?: Partial<History>;
}

function decide({ has, answers, behavior, history = {} }: Case) {
  const { replicas, conditions } = recommend({
    limits: { minReplicas: 2, maxReplicas: 10, ...(behavior ? { behavior } : {}) },
    current: has,
    answers,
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
    [
      'brings back what is outside them, whatever the metrics say',
      { has: 1, answers: [unknown] },
      { replicas: 2 },
    ],
    [
      'at most doubles, where nothing is said of rates',
      { has: 2, answers: [asks(9)] },
      { replicas: 4, ScalingLimited: 'True ScaleUpLimit' },
    ],
    [
      'does not scale down while a metric is unknown',
      { has: 5, answers: [asks(2), unknown] },
      { replicas: 5, ScalingActive: 'False FailedGetResourceMetric' },
    ],
    ['scales up even then', { has: 5, answers: [asks(7), unknown] }, { replicas: 7 }],
    [
      'leaves alone what is scaled to nothing',
      { has: 0, answers: [] },
      { replicas: 0, ScalingActive: 'False ScalingDisabled' },
    ],
    [
      'scales down only as far as anybody has wanted for five minutes',
      { has: 8, answers: [asks(3)], history: { recommendations: [{ atMs: secondsAgo(200), replicas: 6 }] } },
      { replicas: 6 },
    ],
    [
      'says why it waits',
      { has: 8, answers: [asks(3)], history: { recommendations: [{ atMs: secondsAgo(200), replicas: 8 }] } },
      { replicas: 8, AbleToScale: 'True ScaleDownStabilized' },
    ],
    [
      'goes back to what was wanted lately, where nothing says how it is to behave',
      { has: 3, answers: [asks(3)], history: { recommendations: [{ atMs: secondsAgo(200), replicas: 5 }] } },
      { replicas: 5, AbleToScale: 'True SucceededRescale' },
    ],
    [
      'does not go back up by itself where its behavior is given',
      {
        has: 3,
        answers: [asks(3)],
        behavior: { scaleUp: pods(9) },
        history: { recommendations: [{ atMs: secondsAgo(200), replicas: 5 }] },
      },
      { replicas: 3 },
    ],
    [
      'counts what came within the period of a policy',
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
