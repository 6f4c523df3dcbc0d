/**
 * Serves HorizontalPodAutoscalers as autoscaling/v1 by converting them from autoscaling/v2, in which they are
 * stored. Version v1 can express only a CPU utilization target, so a v1 write leaves all other metrics
 * unchanged.
 */
import type { AnyObject, KubeObject, ObjectMeta } from '../../meta/object-meta.ts';
import { ageColumn, type Column, defineKind, nameColumn } from '../define-kind.ts';
import { apiVersionOf, names } from '../names.ts';
import { kindShape } from '../protobuf/message-schema.ts';
import { autoscalerKind, countCauses, type HorizontalPodAutoscaler } from './horizontal-pod-autoscaler.ts';
import type { MetricSpec } from './metrics.ts';
import {
  isCpu,
  olderAnnotations,
  olderAnnotationWarnings,
  withoutOlderAnnotations,
} from './older-annotations.ts';

type OlderAutoscaler = KubeObject & {
  spec: Omit<HorizontalPodAutoscaler['spec'], 'metrics' | 'behavior'> & {
    targetCPUUtilizationPercentage?: number;
  };
  status: Omit<HorizontalPodAutoscaler['status'], 'currentMetrics' | 'conditions'> & {
    currentCPUUtilizationPercentage?: number;
  };
};

function withAnnotations(
  { annotations: _given, ...metadata }: ObjectMeta,
  annotations: Record<string, string>,
): ObjectMeta {
  return Object.keys(annotations).length > 0 ? { ...metadata, annotations } : metadata;
}

function toV1(stored: AnyObject): AnyObject {
  const { spec, status, ...rest } = stored as HorizontalPodAutoscaler;
  const { metrics = [], behavior: _behavior, ...common } = spec;
  const { currentMetrics = [], conditions: _conditions, ...counts } = status ?? { desiredReplicas: 0 };
  const target = metrics.find(isCpu)?.resource?.target.averageUtilization;
  const current = currentMetrics.find(({ resource }) => resource?.name === 'cpu')?.resource?.current;
  const older: OlderAutoscaler = {
    ...rest,
    apiVersion: apiVersionOf(names.OlderAutoscaler),
    metadata: withAnnotations(rest.metadata, {
      ...rest.metadata.annotations,
      ...olderAnnotations(stored as HorizontalPodAutoscaler),
    }),
    spec: { ...common, ...(target === undefined ? {} : { targetCPUUtilizationPercentage: target }) },
    status: {
      ...counts,
      ...(current?.averageUtilization === undefined
        ? {}
        : { currentCPUUtilizationPercentage: current.averageUtilization }),
    },
  };
  return older;
}

function stored(object: AnyObject, before?: AnyObject): HorizontalPodAutoscaler {
  const { spec, status, ...rest } = object as OlderAutoscaler;
  const old = before as HorizontalPodAutoscaler | undefined;
  const { targetCPUUtilizationPercentage: target, ...common } = spec;
  const { currentCPUUtilizationPercentage: current, ...counts } = status ?? { desiredReplicas: 0 };
  const cpu: MetricSpec[] =
    target === undefined
      ? []
      : [
          {
            type: 'Resource',
            resource: { name: 'cpu', target: { type: 'Utilization', averageUtilization: target } },
          },
        ];
  const metrics = old?.spec.metrics ?? [];
  const at = metrics.findIndex(isCpu);
  const kept = metrics.filter((metric) => !isCpu(metric));
  const newer: HorizontalPodAutoscaler = {
    ...rest,
    apiVersion: apiVersionOf(names.HorizontalPodAutoscaler),
    metadata: withAnnotations(rest.metadata, withoutOlderAnnotations(rest.metadata.annotations ?? {})),
    spec: {
      ...common,
      metrics: at < 0 ? [...kept, ...cpu] : kept.toSpliced(at, 0, ...cpu),
      ...(old?.spec.behavior ? { behavior: old.spec.behavior } : {}),
    },
    status: { ...old?.status, ...counts, ...changedUsage(current, old) },
  };
  autoscalerKind.strategy.applyDefaults?.(newer);
  return newer;
}

/** Returns the status field that records a CPU utilization, unless `old` has that value already. */
function changedUsage(averageUtilization: number | undefined, old: HorizontalPodAutoscaler | undefined) {
  const known = old && (toV1(old) as OlderAutoscaler).status.currentCPUUtilizationPercentage;
  if (averageUtilization === known) return {};
  const others = old?.status.currentMetrics?.filter(({ resource }) => resource?.name !== 'cpu') ?? [];
  const cpu = { type: 'Resource', resource: { name: 'cpu', current: { averageUtilization } } } as const;
  return { currentMetrics: averageUtilization === undefined ? others : [...others, cpu] };
}

const v2Columns = autoscalerKind.columns.slice(1, -1) as readonly Column<HorizontalPodAutoscaler>[];

export const autoscalerV1Kind = defineKind<OlderAutoscaler>({
  ...names.OlderAutoscaler,
  schema: kindShape(
    names.OlderAutoscaler,
    'Automatically adjusts the number of replicas of a workload, based on the CPU utilization of its pods.',
    'OlderAutoscaler',
  ),
  view: { show: toV1, store: stored },
  columns: [
    nameColumn,
    ...v2Columns.map((column) => ({
      ...column,
      cell: (object: OlderAutoscaler, nowMs: number) => column.cell(stored(object), nowMs),
    })),
    ageColumn,
  ],
  strategy: {
    validate: (object) => autoscalerKind.strategy.validate?.(stored(object)) ?? [],
    warnings: ({ metadata }) => olderAnnotationWarnings(metadata.annotations),
    validateStatus: (object) => countCauses(object),
  },
});
