/**
 * How many replicas a workload gets next, and why: the one recommender of HorizontalPodAutoscalers and of jobs with
 * `spec.scale`. Pure.
 *
 *   each metric → a number of replicas, or why there is none → the largest → limits.ts → replicas
 *
 * Invariant: fewer replicas are only asked for when every metric is known.
 */
import type { MetricStatus } from '../../api/kinds/autoscaling/metrics.ts';
import type { NewCondition } from '../../api/meta/conditions.ts';
import { type History, limitReplicas, type ScalingLimits } from './limits.ts';

export interface Proposal {
  replicas: number;
  /** `cpu resource utilization (percentage of request)` */
  what: string;
  status: MetricStatus;
}

export interface Failure {
  /** `FailedGetResourceMetric` */
  reason: string;
  message: string;
}

export interface Question {
  limits: ScalingLimits;
  /** How many it should have by now. */
  current: number;
  /** One for each metric. */
  answers: readonly (Proposal | Failure)[];
  history: History;
  /** On the clock of the history. */
  atMs: number;
}

export type ScalingCondition = Pick<NewCondition, 'status' | 'reason' | 'message'>;

export interface Decision {
  replicas: number;
  /** Why, for people; absent when nothing changes. */
  why?: string;
  /** What the metrics ask for, for the history. */
  recommended: number;
  /** Why the metrics say nothing. */
  failure?: Failure;
  /** In the words of Kubernetes, by type. */
  conditions: Record<string, ScalingCondition>;
}

export const isFailure = (answer: Proposal | Failure): answer is Failure => 'message' in answer;

export function recommend(question: Question): Decision {
  const decision = decide(question);
  if (decision.replicas === question.current) return decision;
  const rescaled = condition(
    'True',
    'SucceededRescale',
    `the HPA controller was able to update the target scale to ${decision.replicas}`,
  );
  return { ...decision, conditions: { ...decision.conditions, AbleToScale: rescaled } };
}

function decide({ limits, current, answers, history, atMs }: Question): Decision {
  const gotScale = condition(
    'True',
    'SucceededGetScale',
    "the HPA controller was able to get the target's current scale",
  );
  if (current === 0) {
    const off = condition(
      'False',
      'ScalingDisabled',
      'scaling is disabled since the replica count of the target is zero',
    );
    return { replicas: 0, recommended: 0, conditions: { AbleToScale: gotScale, ScalingActive: off } };
  }
  const outside = outsideLimits(limits, current);
  if (outside) return { ...outside, recommended: outside.replicas, conditions: { AbleToScale: gotScale } };
  const [failure] = answers.filter(isFailure);
  const proposals = answers.filter((answer) => !isFailure(answer)) as Proposal[];
  const largest = proposals.reduce<Proposal | undefined>(
    (best, each) => (best && best.replicas >= each.replicas ? best : each),
    undefined,
  );
  if (!largest || (failure && largest.replicas <= current)) {
    const known = failure ?? { reason: 'FailedGetMetrics', message: 'there are no metrics' };
    const message = `the HPA was unable to compute the replica count: ${known.message}`;
    const conditions = { AbleToScale: gotScale, ScalingActive: condition('False', known.reason, message) };
    return { replicas: current, recommended: current, failure: known, conditions };
  }
  const { replicas, ableToScale, limited } = limitReplicas({
    limits,
    current,
    history,
    atMs,
    wanted: largest.replicas,
  });
  const within = {
    reason: 'DesiredWithinRange',
    message: 'the desired count is within the acceptable range',
  };
  const found = `the HPA was able to successfully calculate a replica count from ${largest.what}`;
  return {
    replicas,
    recommended: largest.replicas,
    ...(replicas === current
      ? {}
      : { why: replicas > current ? `${largest.what} above target` : 'All metrics below target' }),
    conditions: {
      AbleToScale: { status: 'True', ...ableToScale },
      ScalingActive: condition('True', 'ValidMetricFound', found),
      ScalingLimited: { status: limited ? 'True' : 'False', ...(limited ?? within) },
    },
  };
}

export const condition = (status: 'True' | 'False', reason: string, message: string): ScalingCondition => ({
  status,
  reason,
  message,
});

function outsideLimits(
  { minReplicas, maxReplicas }: ScalingLimits,
  current: number,
): { replicas: number; why: string } | undefined {
  if (current > maxReplicas)
    return { replicas: maxReplicas, why: 'Current number of replicas above Spec.MaxReplicas' };
  if (current < minReplicas)
    return { replicas: minReplicas, why: 'Current number of replicas below Spec.MinReplicas' };
  return undefined;
}
