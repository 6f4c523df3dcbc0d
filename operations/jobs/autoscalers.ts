/** The HorizontalPodAutoscalers of a workload, and why they give it the size it has. */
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

/** None for who may not list them. Any version of the workload's group is the same kind. */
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

/** What it wants and measures, and what keeps it from doing as the metrics say. */
export function autoscalerLines(autoscaler: HorizontalPodAutoscaler, nowMs: number): string[] {
  const { spec, status } = autoscaler;
  const { kind, name } = spec.scaleTargetRef;
  const subject = `autoscaler ${keyOf(autoscaler)} of ${kind.toLowerCase()}/${name}`;
  const [able, active, limited] = ['AbleToScale', 'ScalingActive', 'ScalingLimited'].map((type) =>
    conditionOf(status.conditions, type),
  );
  const stopped = [able, active].find((condition) => condition?.status === 'False');
  if (stopped) return [`${subject} changes nothing: ${stopped.message}`];
  if (!able) return [`${subject} has not looked at it yet`];
  const since = status.lastScaleTime === undefined ? '' : `, since ${age(status.lastScaleTime, nowMs)}`;
  return [
    `${subject} wants ${status.desiredReplicas} of ${spec.minReplicas} to ${spec.maxReplicas} tasks${since}`,
    `${metricsCell(spec.metrics, status.currentMetrics)} (what is, and what should be)`,
    ...(able.reason?.endsWith('Stabilized') ? [able.message ?? ''] : []),
    ...(limited?.status === 'True' ? [limited.message ?? ''] : []),
  ];
}
