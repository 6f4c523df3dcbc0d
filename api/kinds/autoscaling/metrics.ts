/**
 * Types for the metrics of a HorizontalPodAutoscaler (source, target and current value), and their formatting
 * in the style of kubectl (`cpu: 12%/80%`).
 */
import type { LabelSelector } from '../../meta/label-selector.ts';

export interface MetricValue {
  value?: string;
  averageValue?: string;
  averageUtilization?: number;
}

export interface MetricTarget extends MetricValue {
  type: 'Utilization' | 'Value' | 'AverageValue';
}

export interface TargetReference {
  apiVersion?: string;
  kind: string;
  name: string;
}

/**
 * The possible sources of a metric. The type parameter `Value` adds fields to each source: the target value
 * in a spec, or the current value in a status.
 */
interface MetricSources<Value> {
  resource?: { name: string } & Value;
  containerResource?: { name: string; container: string } & Value;
  pods?: { metric: MetricIdentifier } & Value;
  object?: { metric: MetricIdentifier; describedObject: TargetReference } & Value;
  external?: { metric: MetricIdentifier } & Value;
}

export interface MetricIdentifier {
  name: string;
  selector?: LabelSelector;
}

type MetricType = 'Resource' | 'ContainerResource' | 'Pods' | 'Object' | 'External';

export type MetricSpec = { type: MetricType } & MetricSources<{ target: MetricTarget }>;
/**
 * The current value of one metric. Entries in the status are in the same order as `spec.metrics`. `type` is
 * empty if the metric could not be read.
 */
export type MetricStatus = { type: MetricType | '' } & MetricSources<{ current: MetricValue }>;

export const sourceFields = {
  Resource: 'resource',
  ContainerResource: 'containerResource',
  Pods: 'pods',
  Object: 'object',
  External: 'external',
} as const;

const shownMetrics = 2;

export function metricsCell(
  metrics: readonly MetricSpec[] = [],
  current: readonly MetricStatus[] = [],
): string {
  const all = metrics.map((metric, index) => metricCell(metric, current[index]));
  if (all.length === 0) return '<none>';
  const more = all.length > shownMetrics ? ` + ${all.length - shownMetrics} more...` : '';
  return all.slice(0, shownMetrics).join(', ') + more;
}

function metricCell(
  { resource, containerResource, pods, object, external }: MetricSpec,
  now: MetricStatus | undefined,
): string {
  const ofResource = containerResource ?? resource;
  if (ofResource) {
    const current = (containerResource ? now?.containerResource : now?.resource)?.current;
    return `${ofResource.name}: ${pairOf(current, ofResource.target)}`;
  }
  if (pods) return pairOf(now?.pods?.current, pods.target);
  const target: MetricValue = (object ?? external)?.target ?? {};
  const pair = pairOf((object ? now?.object : now?.external)?.current, target);
  return target.averageValue === undefined ? pair : `${pair} (avg)`;
}

function pairOf(current: MetricValue | undefined, target: MetricValue): string {
  const field = (['averageValue', 'value'] as const).find((name) => target[name] !== undefined);
  if (field) return `${current?.[field] ?? '<unknown>'}/${target[field]}`;
  const percent = (value: number | undefined, otherwise: string) =>
    value === undefined ? otherwise : `${value}%`;
  return `${percent(current?.averageUtilization, '<unknown>')}/${percent(target.averageUtilization, '<auto>')}`;
}
