/**
 * Builds the status of a HorizontalPodAutoscaler from the scaling decision and the metrics behind it. Pure
 * functions.
 */
import type { MetricStatus } from '../../../api/kinds/autoscaling/metrics.ts';
import type { HorizontalPodAutoscaler } from '../../../api/kinds/resources.ts';
import { withCondition } from '../../../api/meta/conditions.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import {
  isFailure,
  type MetricFailure,
  type Proposal,
  type ScalingCondition,
  type ScalingDecision,
} from './recommend.ts';

type Status = HorizontalPodAutoscaler['status'];

export interface Outcome {
  decision: ScalingDecision;
  /**
   * The scale target's desired replica count before the autoscaler made this decision. Its actual replica
   * count is in `running`.
   */
  wanted: number;
  running: number;
  metricResults: readonly (Proposal | MetricFailure)[];
  nowMs: number;
}

export function autoscalerStatus(
  { status, metadata }: HorizontalPodAutoscaler,
  { decision, wanted, running, metricResults, nowMs }: Outcome,
): Status {
  const { replicas, failure, conditions } = decision;
  const currentMetrics = metricResults.map(
    (answer): MetricStatus => (isFailure(answer) ? { type: '' } : answer.status),
  );
  return {
    ...(metadata.generation === undefined ? {} : { observedGeneration: metadata.generation }),
    ...(status.lastScaleTime === undefined ? {} : { lastScaleTime: status.lastScaleTime }),
    ...(replicas === wanted ? {} : { lastScaleTime: timestamp(nowMs) }),
    currentReplicas: running,
    // Keep the previous desired count while the metrics are unavailable.
    desiredReplicas: failure ? status.desiredReplicas : replicas,
    ...(currentMetrics.length > 0 ? { currentMetrics } : {}),
    conditions: withConditions(status.conditions, conditions, nowMs),
  };
}

export function withConditions(
  before: Status['conditions'],
  conditions: Readonly<Record<string, ScalingCondition>>,
  nowMs: number,
): NonNullable<Status['conditions']> {
  return Object.entries(conditions).reduce(
    (list, [type, next]) => withCondition(list, { type, ...next }, nowMs),
    before ?? [],
  );
}
