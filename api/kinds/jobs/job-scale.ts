/**
 * `spec.scale` of a service: how many tasks it has, by what they use. The number is in `status.scale.replicas`, never in
 * `spec.replicas`: what users write and what is decided have a field each, so that neither undoes the other.
 */
import type { Static } from 'typebox';
import { durationError, durationMs } from '../../../lib/duration.ts';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { parseQuantity } from '../../meta/quantity.ts';
import { behaviorCauses, behaviorShape } from '../autoscaling/scaling-behavior.ts';
import {
  closedObject,
  count,
  list,
  optional,
  quantities,
  sharePattern,
  text,
  time,
  withDefault,
} from '../shapes.ts';
import { portReference } from '../tasks/task-probes.ts';
import type { TemplateSpec } from '../tasks/task-spec.ts';
import { scaledShares } from './job-state.ts';

const share = (resource: string) =>
  optional(
    text(`How much ${resource} its tasks are to use on average, as a share of their requests: 60%.`, {
      pattern: sharePattern,
    }),
  );

export const usualMetricsPath = '/metrics';
export const usualIdleAfter = '5m';
const leastIdleMs = 10_000;

export const scaleShape = closedObject(
  {
    min: withDefault(
      count(
        'Fewest tasks. With 0 there are none while nobody connects to its service; the first connection waits for a task.',
        { maximum: 100_000 },
      ),
      1,
    ),
    max: count('Most tasks.', { minimum: 1, maximum: 100_000 }),
    cpu: share('CPU'),
    memory: share('memory'),
    perReplica: optional(
      quantities(
        'Metrics that its tasks tell themselves, and how much of each one task is for. `requests_per_second` is the rate of the counter `requests_total`.',
      ),
    ),
    metrics: optional(
      closedObject(
        {
          port: optional(portReference),
          path: withDefault(
            text('Path of an answer in the text format of Prometheus.', { pattern: '^/', maxLength: 1024 }),
            usualMetricsPath,
          ),
        },
        { description: 'Where tasks tell their own metrics, over HTTP.' },
      ),
    ),
    idleAfter: withDefault(
      text('With `min: 0`: how long nobody has connected before the last task ends.'),
      usualIdleAfter,
    ),
    behavior: optional(behaviorShape),
  },
  {
    description:
      'Service: how many tasks it has, by what they use; replicas is then the number it begins with. Without a metric: cpu 80%.',
  },
);

export const scaleStatusShape = closedObject(
  {
    replicas: count('Tasks it is to have now.'),
    reason: optional(text('Why it has this size.')),
    lastScaleTime: optional(time('When this number last changed.')),
    lastDemandTime: optional(time('With `min: 0`: when the last connections to its services were heard of.')),
    metrics: optional(
      list(
        closedObject({
          name: text('Name of the metric.'),
          current: optional(text('What it was; absent when nobody could say.')),
          target: text('What it should be.'),
        }),
        'What its tasks use.',
      ),
    ),
  },
  { description: 'With `spec.scale`: what has been decided.' },
);

export type JobScale = Static<typeof scaleShape>;
export type JobScaleStatus = Static<typeof scaleStatusShape>;

const metricName = /^[a-zA-Z_:][a-zA-Z0-9_:]*$/;

/** `path`: where the scale stands in its object. */
export function scaleCauses(scale: JobScale | undefined, path: string): Cause[] {
  if (!scale) return [];
  const { min, max, perReplica = {}, idleAfter, behavior } = scale;
  const idleMs = durationMs(idleAfter);
  return [
    ...(min > max ? [{ field: `${path}.min`, message: `must not exceed max, which is ${max}` }] : []),
    ...causeIf(
      `${path}.idleAfter`,
      idleMs === undefined
        ? durationError(idleAfter)
        : idleMs < leastIdleMs && `must be at least ${leastIdleMs / 1000}s`,
    ),
    ...Object.entries(perReplica).flatMap(([name, amount]): Cause[] => {
      const field = `${path}.perReplica[${name}]`;
      if (!metricName.test(name))
        return [{ field, message: 'must have the name of a metric, such as requests_per_second' }];
      return parseQuantity(amount).nano > 0n ? [] : [{ field, message: 'must be greater than 0' }];
    }),
    ...behaviorCauses(behavior, `${path}.behavior`),
  ];
}

/** Metrics that its tasks will never have: the job would keep its size. */
export function scaleWarnings(scale: JobScale | undefined, spec: TemplateSpec, path: string): string[] {
  if (!scale) return [];
  const sidecars = (spec.initContainers ?? []).filter(({ restartPolicy }) => restartPolicy === 'Always');
  const containers = [...spec.containers, ...sidecars];
  const unrequested = Object.entries(scaledShares(scale)).flatMap(([resource, share]) =>
    containers
      .filter(({ resources }) => resources.requests?.[resource] === undefined)
      .map(
        ({ name }) =>
          `${path}.${resource}: is ${share} of what tasks request, and container ${name} requests no ${resource}: the job cannot scale by it without a request in the template or from a LimitRange`,
      ),
  );
  const problem = metricsPortProblem(scale, containers);
  return [...unrequested, ...(problem ? [`${path}.metrics.port: ${problem}`] : [])];
}

function metricsPortProblem(
  { perReplica = {}, metrics }: JobScale,
  containers: TemplateSpec['containers'],
): string | undefined {
  const port = metrics?.port;
  const ports = containers.flatMap(({ ports: own = [] }) => own);
  if (Object.keys(perReplica).length === 0 || typeof port === 'number') return undefined;
  if (port === undefined)
    return ports.length > 0
      ? undefined
      : 'no container has a port: say where tasks tell the metrics of perReplica';
  return ports.some(({ name }) => name === port) ? undefined : `no container has a port named ${port}`;
}
