/**
 * How many tasks a job with `spec.scale` has next, and why. Pure. Between its limits the recommender decides; to none and
 * back, whether anybody connects to its services.
 */

import type { MetricSpec, MetricValue } from '../../api/kinds/autoscaling/metrics.ts';
import { wholeBehavior } from '../../api/kinds/autoscaling/scaling-rules.ts';
import type { JobScale, JobScaleStatus } from '../../api/kinds/jobs/job-scale.ts';
import { scaledShares, wantedTasks } from '../../api/kinds/jobs/job-state.ts';
import type { Job } from '../../api/kinds/resources.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import { parseQuantity } from '../../api/meta/quantity.ts';
import { durationMs } from '../../lib/duration.ts';
import type { History } from './limits.ts';
import {
  condition,
  type Decision,
  type Failure,
  isFailure,
  type Proposal,
  recommend,
  type ScalingCondition,
} from './recommend.ts';

export interface SizeQuestion {
  job: Job;
  metrics: readonly MetricSpec[];
  /** One for each of the metrics. */
  answers: readonly (Proposal | Failure)[];
  history: History;
  /** Since anybody was heard to connect. */
  idleMs: number;
  /** Whether a service leads to it at whose address connections can wait. */
  canWake: boolean;
  /** On the clock of the history, and on the wall. */
  atMs: number;
  nowMs: number;
}

export interface Size {
  scale: JobScaleStatus;
  recommended: number;
  conditions: Record<string, ScalingCondition>;
}

/** As an autoscaler has them. */
export function metricsOf(scale: JobScale): MetricSpec[] {
  const { perReplica = {} } = scale;
  return [
    ...Object.entries(scaledShares(scale)).map(([name, share]): MetricSpec => {
      const target = { type: 'Utilization', averageUtilization: Number.parseInt(share, 10) } as const;
      return { type: 'Resource', resource: { name, target } };
    }),
    ...Object.entries(perReplica).map(([name, averageValue]): MetricSpec => {
      const target = { type: 'AverageValue', averageValue } as const;
      return { type: 'Pods', pods: { metric: { name }, target } };
    }),
  ];
}

export function decideSize(question: SizeQuestion): Size {
  const { job, idleMs, canWake } = question;
  const scale = job.spec.scale!;
  const current = wantedTasks(job);
  if (current === 0)
    return job.status.scale?.lastDemandTime === undefined ? asleep(question) : woken(question);
  const decision = withinLimits(question, current);
  const { replicas, why } = decision;
  const conditions = conditionsOf(decision, question.metrics);
  const isIdle = scale.min === 0 && current === 1 && replicas === 1 && idleMs >= idleAfterMs(scale);
  if (isIdle && canWake) return asleep(question, `nobody connected for ${scale.idleAfter}`);
  if (isIdle)
    conditions['ScalingLimited'] = condition(
      'True',
      'NobodyCouldWakeIt',
      'it keeps a task: no service with an address leads to it, so no connection could bring one back',
    );
  const reason = why === undefined ? undefined : reasonOf(question, replicas > current);
  return { ...sized(question, { replicas, reason }), recommended: decision.recommended, conditions };
}

export function idleAfterMs({ idleAfter }: Pick<JobScale, 'idleAfter'>): number {
  return durationMs(idleAfter) ?? Number.POSITIVE_INFINITY;
}

function withinLimits({ job, metrics, answers, history, atMs }: SizeQuestion, current: number): Decision {
  const { min, max, behavior } = job.spec.scale!;
  // Without any, Kubernetes goes on doubling for five minutes after one metric that jumped.
  const limits = { minReplicas: Math.max(1, min), maxReplicas: max, behavior: wholeBehavior(behavior ?? {}) };
  if (metrics.length === 0) return { replicas: current, recommended: current, conditions: {} };
  return recommend({ limits, current, answers, history, atMs });
}

function asleep(question: SizeQuestion, reason?: string): Size {
  const message = 'it has no tasks: the next connection to its service starts one';
  const { scale } = sized(question, { replicas: 0, reason });
  // Whoever connects from now on is heard of anew.
  const { lastDemandTime: _answered, metrics: _old, ...left } = scale;
  return {
    scale: left,
    recommended: 0,
    conditions: { ScalingActive: condition('False', 'ScaledToZero', message) },
  };
}

function woken(question: SizeQuestion): Size {
  const message = 'it has just been started by a connection';
  return {
    ...sized(question, { replicas: 1, reason: 'somebody connected to its service' }),
    recommended: 1,
    conditions: { ScalingActive: condition('True', 'Woken', message) },
  };
}

/** Without a reason it is as it was. */
function sized(
  { job, metrics, answers, nowMs }: SizeQuestion,
  { replicas, reason }: { replicas: number; reason?: string | undefined },
): Pick<Size, 'scale'> {
  const { reason: before = 'it began with so many', ...known }: Partial<JobScaleStatus> =
    job.status.scale ?? {};
  const isBound = known.replicas !== undefined && known.replicas !== replicas;
  const why = reason ?? (isBound ? 'its limits were changed' : undefined);
  const current = metrics.map((metric, index) => shownMetric(metric, answers[index]));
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

function shownMetric(metric: MetricSpec, answer: Proposal | Failure | undefined): ShownMetric {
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

/** `19307m` is 19.3: three digits are enough for people. */
function inDecimals(quantity: string): string {
  return String(Number((Number(parseQuantity(quantity).nano) / 1e9).toPrecision(3)));
}

/** `cpu was 84%, and is to be 60%`: for more tasks, of the metric that asks for most; fewer are what all of them allow. */
function reasonOf({ metrics, answers }: SizeQuestion, isMore: boolean): string {
  const told = metrics.map((metric, index) => {
    const { name, current = 'unknown', target } = shownMetric(metric, answers[index]);
    return `${name} was ${current}, and is to be ${target}`;
  });
  const asked = answers.map((answer) => (isFailure(answer) ? -1 : answer.replicas));
  return isMore ? told[asked.indexOf(Math.max(...asked))]! : told.join('; ');
}

const unlimited = condition('False', 'DesiredWithinRange', 'it has as many tasks as it needs');

/** In words about the job, where Kubernetes' are about the autoscaler. */
function conditionsOf(
  { failure, conditions: { ScalingLimited: limited } }: Decision,
  metrics: readonly MetricSpec[],
): Record<string, ScalingCondition> {
  const followed = metrics.map((metric) => shownMetric(metric, undefined).name).join(', ');
  const found =
    metrics.length === 0
      ? condition('True', 'NothingToMeasure', 'it has one task, or none')
      : condition('True', 'ValidMetricFound', `its size follows ${followed}`);
  return {
    ScalingActive: failure ? condition('False', failure.reason, failure.message) : found,
    ...(failure ? {} : { ScalingLimited: limited ?? unlimited }),
  };
}
