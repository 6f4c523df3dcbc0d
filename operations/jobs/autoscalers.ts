/** Finds a workload's HorizontalPodAutoscalers, and explains the replica count that they chose. */
import { metricsCell } from '../../api/kinds/autoscaling/metrics.ts';
import { HorizontalPodAutoscaler } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { age } from '../../lib/terminal/age.ts';

export interface Workload {
  group: string;
  kind: string;
  namespace: string;
  name: string;
}

/**
 * Returns the HorizontalPodAutoscalers that target the workload. An autoscaler may refer to the workload by
 * any version of the workload's API group. Returns an empty list if the user may not list autoscalers.
 */
export async function autoscalersOf(
  client: Client,
  { group, kind, namespace, name }: Workload,
): Promise<HorizontalPodAutoscaler[]> {
  const { items } = await client.list(HorizontalPodAutoscaler, { namespace }).catch((error: unknown) => {
    if (hasReason(error, 'Forbidden', 'NotFound')) return { items: [] };
    throw error;
  });
  return items.filter(({ spec: { scaleTargetRef: target } }) => {
    const itsGroup = /^(.*)\//.exec(target.apiVersion ?? '')?.[1] ?? '';
    return itsGroup === group && target.kind === kind && target.name === name;
  });
}

/**
 * Describes an autoscaler's desired replica count, its metrics, and anything that limits or blocks scaling.
 */
export function autoscalerLines(autoscaler: HorizontalPodAutoscaler, nowMs: number): string[] {
  const { spec, status } = autoscaler;
  const { kind, name } = spec.scaleTargetRef;
  const subject = `autoscaler ${keyOf(autoscaler)} of ${kind.toLowerCase()}/${name}`;
  const [able, active, limited] = ['AbleToScale', 'ScalingActive', 'ScalingLimited'].map((type) =>
    conditionOf(status.conditions, type),
  );
  const stopped = [able, active].find((condition) => condition?.status === 'False');
  if (stopped) return [`${subject} is not scaling: ${stopped.message}`];
  if (!able) return [`${subject} has not calculated a replica count yet`];
  const since =
    status.lastScaleTime === undefined ? '' : `, last scaled ${age(status.lastScaleTime, nowMs)} ago`;
  return [
    `${subject} has a desired size of ${status.desiredReplicas} tasks (min ${spec.minReplicas}, max ${spec.maxReplicas})${since}`,
    `${metricsCell(spec.metrics, status.currentMetrics)} (current/target)`,
    ...(able.reason?.endsWith('Stabilized') ? [able.message ?? ''] : []),
    ...(limited?.status === 'True' ? [limited.message ?? ''] : []),
  ];
}
