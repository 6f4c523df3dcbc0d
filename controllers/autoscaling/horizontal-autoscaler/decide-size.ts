/**
 * Decides the replica count of a job that has `spec.scale`, and the reason for that count. Pure functions.
 * Between the job's minimum and maximum, the count follows a recommendation that is computed from metrics.
 * Scaling to and from zero depends on whether clients connect to the job's Services.
 */

import type { MetricSpec, MetricValue } from '../../../api/kinds/autoscaling/metrics.ts';
import { withBehaviorDefaults } from '../../../api/kinds/autoscaling/scaling-defaults.ts';
import type { JobScale, JobScaleStatus } from '../../../api/kinds/jobs/job-scale.ts';
import { desiredTaskCount, utilizationTargets } from '../../../api/kinds/jobs/job-state.ts';
import type { Job } from '../../../api/kinds/resources.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import { parseQuantity } from '../../../api/meta/quantity.ts';
import { durationMs } from '../../../lib/duration.ts';
import type { History } from './limits.ts';
import {
  condition,
  isFailure,
  type MetricFailure,
  type Proposal,
  recommend,
  type ScalingCondition,
  type ScalingDecision,
} from './recommend.ts';

export interface SizeInput {
  job: Job;
  metrics: readonly MetricSpec[];
  /** The result for each metric, in the same order as `metrics`. */
  metricResults: readonly (Proposal | MetricFailure)[];
  history: History;
  /** The time since a client last connected to one of the job's Services. */
  idleMs: number;
  /**
   * Whether a new connection can scale the job up from zero. This requires a Service that has a cluster IP
   * and selects the job's tasks.
   */
  canWake: boolean;
  /**
   * The current time on the monotonic clock, for comparing with the timestamps in `history`. Timestamps that
   * go into the job's status use the wall-clock time, `nowMs`, instead.
   */
  atMs: number;
  nowMs: number;
}

export interface Size {
  scale: JobScaleStatus;
  recommended: number;
  conditions: Record<string, ScalingCondition>;
}

/** Converts the targets in a job's `spec.scale` to HorizontalPodAutoscaler metric specs. */
export function metricsOf(scale: JobScale): MetricSpec[] {
  const { perReplica = {} } = scale;
  return [
    ...Object.entries(utilizationTargets(scale)).map(([name, share]): MetricSpec => {
      const target = { type: 'Utilization', averageUtilization: Number.parseInt(share, 10) } as const;
      return { type: 'Resource', resource: { name, target } };
    }),
    ...Object.entries(perReplica).map(([name, averageValue]): MetricSpec => {
      const target = { type: 'AverageValue', averageValue } as const;
      return { type: 'Pods', pods: { metric: { name }, target } };
    }),
  ];
}

export function decideSize(question: SizeInput): Size {
  const { job, idleMs, canWake } = question;
  const scale = job.spec.scale!;
  const current = desiredTaskCount(job);
  if (current === 0)
    return job.status.scale?.lastDemandTime === undefined ? scaledToZero(question) : scaledFromZero(question);
  const decision = withinLimits(question, current);
  const { replicas, why } = decision;
  const conditions = conditionsOf(decision, question.metrics);
  const isIdle = scale.min === 0 && current === 1 && replicas === 1 && idleMs >= idleAfterMs(scale);
  if (isIdle && canWake)
    return scaledToZero(question, `no client connected to the job's Service for ${scale.idleAfter}`);
  if (isIdle)
    conditions['ScalingLimited'] = condition(
      'True',
      'NobodyCouldWakeIt',
      'the job cannot scale to zero: no Service with a cluster IP selects it, so no connection could scale it up again',
    );
  const reason = why === undefined ? undefined : reasonOf(question, replicas > current);
  return { ...sized(question, { replicas, reason }), recommended: decision.recommended, conditions };
}

export function idleAfterMs({ idleAfter }: Pick<JobScale, 'idleAfter'>): number {
  return durationMs(idleAfter) ?? Number.POSITIVE_INFINITY;
}

function withinLimits(
  { job, metrics, metricResults, history, atMs }: SizeInput,
  current: number,
): ScalingDecision {
  const { min, max, behavior } = job.spec.scale!;
  // Always pass a `behavior`, filled in with the defaults, because the HPA algorithm treats "unset"
  // differently from "all defaults". When it is unset, the algorithm uses the highest recommendation of the
  // last five minutes. A single metric spike would then keep doubling the replicas for that long.
  const limits = {
    minReplicas: Math.max(1, min),
    maxReplicas: max,
    behavior: withBehaviorDefaults(behavior ?? {}),
  };
  if (metrics.length === 0) return { replicas: current, recommended: current, conditions: {} };
  return recommend({ limits, current, metricResults, history, atMs });
}

function scaledToZero(question: SizeInput, reason?: string): Size {
  const message = 'the job is scaled to zero; the next connection to its Service starts a task';
  const { scale } = sized(question, { replicas: 0, reason });
  // The job is at zero replicas from here on, so clear lastDemandTime, the time of the last client
  // connection. At zero replicas, any value in that field means "a client is waiting", and an old value would
  // scale the job straight back up. The next connection to the job's Service sets the field again.
  const { lastDemandTime: _answered, metrics: _old, ...left } = scale;
  return {
    scale: left,
    recommended: 0,
    conditions: { ScalingActive: condition('False', 'ScaledToZero', message) },
  };
}

function scaledFromZero(question: SizeInput): Size {
  const message = 'the job was just scaled up from zero because a client connected to its Service';
  return {
    ...sized(question, { replicas: 1, reason: "a client connected to the job's Service" }),
    recommended: 1,
    conditions: { ScalingActive: condition('True', 'Woken', message) },
  };
}

/**
 * Returns `status.scale` for the given replica count. If `reason` is unset and the count is unchanged, the
 * previous reason is retained.
 */
function sized(
  { job, metrics, metricResults, nowMs }: SizeInput,
  { replicas, reason }: { replicas: number; reason?: string | undefined },
): Pick<Size, 'scale'> {
  const { reason: before = 'initial replica count', ...known }: Partial<JobScaleStatus> =
    job.status.scale ?? {};
  const isBound = known.replicas !== undefined && known.replicas !== replicas;
  const why = reason ?? (isBound ? 'spec.scale.min or spec.scale.max changed' : undefined);
  const current = metrics.map((metric, index) => shownMetric(metric, metricResults[index]));
  return {
    scale: {
      ...known,
      replicas,
      reason: why ?? before,
      ...(why === undefined ? {} : { lastScaleTime: timestamp(nowMs) }),
      ...(current.length === 0 ? {} : { metrics: current }),
    },
  };
}

type ShownMetric = NonNullable<JobScaleStatus['metrics']>[number];

function shownMetric(metric: MetricSpec, answer: Proposal | MetricFailure | undefined): ShownMetric {
  const source = metric.resource ?? metric.pods!;
  const name = metric.resource?.name ?? metric.pods?.metric.name ?? '';
  const status = answer && !isFailure(answer) ? answer.status : undefined;
  const current = shownValue((status?.resource ?? status?.pods)?.current);
  return { name, ...(current === undefined ? {} : { current }), target: shownValue(source.target) ?? '' };
}

function shownValue({ averageUtilization, averageValue }: MetricValue = {}): string | undefined {
  if (averageUtilization !== undefined) return `${averageUtilization}%`;
  return averageValue === undefined ? undefined : inDecimals(averageValue);
}

/** Formats a quantity for display with three significant digits: `19307m` becomes `19.3`. */
function inDecimals(quantity: string): string {
  return String(Number((Number(parseQuantity(quantity).nano) / 1e9).toPrecision(3)));
}

/**
 * Explains a scaling decision, such as `cpu was 84% (target 60%)`. A scale-up names the metric that requires
 * the most replicas. A scale-down lists every metric, because all of them must allow it.
 */
function reasonOf({ metrics, metricResults }: SizeInput, isMore: boolean): string {
  const descriptions = metrics.map((metric, index) => {
    const { name, current = 'unknown', target } = shownMetric(metric, metricResults[index]);
    return `${name} was ${current} (target ${target})`;
  });
  const proposedReplicas = metricResults.map((answer) => (isFailure(answer) ? -1 : answer.replicas));
  return isMore
    ? descriptions[proposedReplicas.indexOf(Math.max(...proposedReplicas))]!
    : descriptions.join('; ');
}

const unlimited = condition(
  'False',
  'DesiredWithinRange',
  'the desired replica count is within the allowed range',
);

/**
 * Returns the job's autoscaling conditions. The condition messages are modeled on those of Kubernetes, but
 * they refer to the job instead of a HorizontalPodAutoscaler.
 */
function conditionsOf(
  { failure, conditions: { ScalingLimited: limited } }: ScalingDecision,
  metrics: readonly MetricSpec[],
): Record<string, ScalingCondition> {
  const followed = metrics.map((metric) => shownMetric(metric, undefined).name).join(', ');
  const found =
    metrics.length === 0
      ? condition(
          'True',
          'NothingToMeasure',
          'no metrics are configured, so the job scales only between 0 and 1 tasks',
        )
      : condition('True', 'ValidMetricFound', `the replica count is calculated from ${followed}`);
  return {
    ScalingActive: failure ? condition('False', failure.reason, failure.message) : found,
    ...(failure ? {} : { ScalingLimited: limited ?? unlimited }),
  };
}
