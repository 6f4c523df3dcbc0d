/**
 * Recommends a workload's next replica count and explains why. HorizontalPodAutoscalers and jobs with
 * `spec.scale` share this recommender. Pure functions.
 *
 * Each metric yields a proposed replica count or a failure. The largest proposal is then limited by
 * limits.ts.
 *
 * Invariant: metrics cause a scale-down only when every metric is available.
 */
import type { MetricStatus } from '../../../api/kinds/autoscaling/metrics.ts';
import type { NewCondition } from '../../../api/meta/conditions.ts';
import { type History, limitReplicas, type ScalingLimits } from './limits.ts';

export interface Proposal {
  replicas: number;
  /** A description of the metric for messages, such as `cpu resource utilization (percentage of request)`. */
  what: string;
  status: MetricStatus;
}

export interface MetricFailure {
  /** The condition reason, such as `FailedGetResourceMetric`. */
  reason: string;
  message: string;
}

export interface RecommenderInput {
  limits: ScalingLimits;
  /** The workload's desired replica count before this decision. */
  current: number;
  /**
   * One entry for each metric: either the replica count that is proposed for the metric, or the failure that
   * prevented a proposal.
   */
  metricResults: readonly (Proposal | MetricFailure)[];
  history: History;
  /** The current time on the monotonic clock that `history` uses. */
  atMs: number;
}

export type ScalingCondition = Pick<NewCondition, 'status' | 'reason' | 'message'>;

export interface ScalingDecision {
  replicas: number;
  /** A human-readable reason for the change. Unset if the replica count does not change. */
  why?: string;
  /**
   * The replica count that is computed from the metrics, before any limits are applied. It is added to the
   * autoscaler's history of recommendations.
   */
  recommended: number;
  /** The reason why no replica count could be computed from the metrics. Unset if one was computed. */
  failure?: MetricFailure;
  /** The Kubernetes HPA conditions, keyed by condition type. */
  conditions: Record<string, ScalingCondition>;
}

export const isFailure = (answer: Proposal | MetricFailure): answer is MetricFailure => 'message' in answer;

export function recommend(question: RecommenderInput): ScalingDecision {
  const decision = decide(question);
  if (decision.replicas === question.current) return decision;
  const rescaled = condition(
    'True',
    'SucceededRescale',
    `the HPA controller was able to update the target scale to ${decision.replicas}`,
  );
  return { ...decision, conditions: { ...decision.conditions, AbleToScale: rescaled } };
}

function decide({ limits, current, metricResults, history, atMs }: RecommenderInput): ScalingDecision {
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
  const [failure] = metricResults.filter(isFailure);
  const proposals = metricResults.filter((answer) => !isFailure(answer)) as Proposal[];
  const largest = proposals.reduce<Proposal | undefined>(
    (best, each) => (best && best.replicas >= each.replicas ? best : each),
    undefined,
  );
  if (!largest || (failure && largest.replicas <= current)) {
    const known = failure ?? { reason: 'FailedGetMetrics', message: 'no metrics are configured' };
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
