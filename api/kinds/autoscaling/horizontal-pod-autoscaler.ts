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
import { anyValue, type Rule, rules } from '../field-rules.ts';
import { names } from '../names.ts';
import type { MessageFields } from '../protobuf/message-fields.ts';
import { kindShape } from '../protobuf/message-schema.ts';
import { containerResourceName } from '../resource-rules.ts';
import { anyName, atLeast, dnsLabel, matching, positive } from '../value-rules.ts';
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
  schema: kindShape(names.HorizontalPodAutoscaler, description),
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
      ...referenceCauses(spec.scaleTargetRef, 'spec.scaleTargetRef'),
      ...spec.metrics.flatMap((metric, index) => metricCauses(metric, `spec.metrics[${index}]`)),
      ...behaviorCauses(spec.behavior, 'spec.behavior'),
    ],
    validateStatus: (autoscaler) => countCauses(autoscaler),
  },
});

export const countCauses = rules<MessageFields<'HorizontalPodAutoscaler'>>({
  status: { currentReplicas: atLeast(0), desiredReplicas: atLeast(0) },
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
    ...sourceCauses(metric, path),
  ];
}

const referenceRules: Rule<TargetReference> = {
  'kind!': anyName,
  'name!': anyName,
  apiVersion: matching(/^[^/]*(?:\/[^/]*)?$/, 'a group and a version, such as apps/v1'),
};
const referenceCauses = rules<TargetReference>([
  referenceRules,
  ({ apiVersion = '', kind }: TargetReference) => ({
    apiVersion:
      kind !== names.ReplicationController.kind &&
      !/^[^/]+\//.test(apiVersion) &&
      'apiVersion must specify API group, as apps/v1 does',
  }),
]);

/** Requires one of the values that a source can be compared with. Unless `isExclusive`, it may have them all. */
function targetRules(
  fields: (keyof MetricTarget)[],
  { isExclusive = false } = {},
): Rule<MessageFields<'MetricTarget'>> {
  return [
    { value: positive, averageValue: positive, averageUtilization: atLeast(1) },
    (target: MetricTarget) => {
      const { length } = fields.filter((field) => target[field] !== undefined);
      if (length === 0) return `Required value: must set ${fields.join(' or ')}`;
      return isExclusive && length > 1 && `Forbidden: may not set both ${fields.join(' and ')}`;
    },
  ];
}

const metric: Rule<MessageFields<'MetricIdentifier'>> = { 'name!': anyName };
const resourceTarget = targetRules(['averageUtilization', 'averageValue'], { isExclusive: true });

const sourceCauses = rules<MessageFields<'MetricSpec'>>({
  resource: { 'name!': anyValue, target: resourceTarget },
  containerResource: { 'name!': containerResourceName, 'container!': dnsLabel, target: resourceTarget },
  pods: { metric, target: targetRules(['averageValue']) },
  object: { metric, describedObject: referenceRules, target: targetRules(['averageValue', 'value']) },
  external: { metric, target: targetRules(['averageValue', 'value'], { isExclusive: true }) },
});
