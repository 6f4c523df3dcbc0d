/**
 * HorizontalPodAutoscaler (autoscaling/v2) adjusts the replica count of a workload based on metrics such as
 * the resource usage of its pods. Its controller (controllers/autoscaling/horizontal-autoscaler) can scale any resource
 * that has a `scale` subresource.
 */
import type { Cause } from '../../meta/api-error.ts';
import type { Condition } from '../../meta/conditions.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { forbidden, requiredValue } from '../causes.ts';
import { ageColumn, defineKind, nameColumn, textColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { kindShape } from '../protobuf/message-schema.ts';
import {
  type MetricSpec,
  type MetricStatus,
  type MetricTarget,
  metricsCell,
  sourceFields,
  type TargetReference,
} from './metrics.ts';
import { behaviorCauses } from './scaling-behavior.ts';
import { type ScalingBehavior, withBehaviorDefaults } from './scaling-defaults.ts';

export type HorizontalPodAutoscaler = KubeObject & {
  spec: {
    scaleTargetRef: TargetReference;
    minReplicas: number;
    maxReplicas: number;
    metrics: MetricSpec[];
    behavior?: ScalingBehavior;
  };
  status: {
    observedGeneration?: number;
    lastScaleTime?: string;
    currentReplicas?: number;
    desiredReplicas: number;
    currentMetrics?: MetricStatus[];
    conditions?: Condition[];
  };
};

const description =
  'Automatically adjusts the number of replicas of a workload, based on metrics such as the resource usage of its pods.';

export const autoscalerKind = defineKind<HorizontalPodAutoscaler>({
  ...names.HorizontalPodAutoscaler,
  description,
  schema: kindShape(names.HorizontalPodAutoscaler, description),
  statusSubresource: true,
  columns: [
    nameColumn,
    textColumn(
      'Reference',
      'The kind and name of the workload being scaled.',
      ({ spec }) => `${spec.scaleTargetRef?.kind}/${spec.scaleTargetRef?.name}`,
    ),
    textColumn('Targets', 'The current and target value of each metric.', ({ spec, status }) =>
      metricsCell(spec.metrics, status.currentMetrics),
    ),
    textColumn('MinPods', 'The minimum number of replicas.', ({ spec }) =>
      String(spec.minReplicas ?? '<unset>'),
    ),
    textColumn('MaxPods', 'The maximum number of replicas.', ({ spec }) => String(spec.maxReplicas)),
    textColumn('Replicas', 'The current number of replicas.', ({ status }) =>
      String(status.currentReplicas ?? 0),
    ),
    ageColumn,
  ],
  strategy: {
    applyDefaults: ({ spec }) => {
      if (!spec.metrics?.length) spec.metrics = [defaultMetric()];
      if (spec.behavior) spec.behavior = withBehaviorDefaults(spec.behavior);
    },
    validate: ({ spec }) => [
      ...replicasCauses(spec),
      ...spec.metrics.flatMap((metric, index) => metricCauses(metric, `spec.metrics[${index}]`)),
      ...behaviorCauses(spec.behavior, 'spec.behavior'),
    ],
  },
});

const defaultMetric = (): MetricSpec => ({
  type: 'Resource',
  resource: { name: 'cpu', target: { type: 'Utilization', averageUtilization: 80 } },
});

function replicasCauses({ minReplicas, maxReplicas }: HorizontalPodAutoscaler['spec']): Cause[] {
  return [
    ...(minReplicas < 1
      ? [{ field: 'spec.minReplicas', message: 'must be greater than or equal to 1' }]
      : []),
    ...(maxReplicas < 1 ? [{ field: 'spec.maxReplicas', message: 'must be greater than 0' }] : []),
    ...(maxReplicas < minReplicas
      ? [{ field: 'spec.maxReplicas', message: 'must be greater than or equal to `minReplicas`' }]
      : []),
  ];
}

function metricCauses(metric: MetricSpec, path: string): Cause[] {
  const field = sourceFields[metric.type];
  const others = Object.values(sourceFields).filter((name) => name !== field && metric[name]);
  const source = metric[field];
  if (!source)
    return [requiredValue(`${path}.${field}`, 'must populate information for the given metric source')];
  return [
    ...others.map((name) => forbidden(`${path}.${name}`, 'must populate the given metric source only')),
    ...targetCauses(source.target, `${path}.${field}.target`),
  ];
}

function targetCauses({ value, averageValue, averageUtilization }: MetricTarget, path: string): Cause[] {
  const given = [value, averageValue, averageUtilization].filter((each) => each !== undefined);
  if (given.length === 0)
    return [requiredValue(path, 'must set either a target value, average value or average utilization')];
  if (given.length > 1)
    return [forbidden(path, 'may not set more than one of value, averageValue and averageUtilization')];
  return averageUtilization !== undefined && averageUtilization < 1
    ? [{ field: `${path}.averageUtilization`, message: 'must be greater than 0' }]
    : [];
}
