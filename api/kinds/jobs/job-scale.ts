/**
 * Schema and validation for `spec.scale`, which configures built-in horizontal autoscaling for a job of type
 * Service. The autoscaler writes its decision to `status.scale.replicas`, never to `spec.replicas`. Users and
 * the autoscaler therefore cannot overwrite each other's values.
 */
import type { Static } from 'typebox';
import { durationError, durationMs } from '../../../lib/duration.ts';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { parseQuantity } from '../../meta/quantity.ts';
import { behaviorCauses, behaviorShape } from '../autoscaling/scaling-behavior.ts';
import {
  closedObject,
  count,
  describedObject,
  durationText,
  list,
  optional,
  quantities,
  text,
  time,
  withDefault,
} from '../shapes.ts';
import { portReference } from '../tasks/task-probes.ts';
import { taskRequests } from '../tasks/task-request.ts';
import { hasTaskResources } from '../tasks/task-resources.ts';
import type { TemplateSpec } from '../tasks/task-spec.ts';
import { utilizationTargets } from './job-state.ts';

const share = (resource: string) =>
  optional(
    text(
      `The target average ${resource} utilization of the tasks, as a percentage of their requests, such as 60%.`,
      {
        pattern: '^[1-9][0-9]{0,3}%$',
        expected: 'a percentage from 1% to 9999%, such as 60%',
      },
    ),
  );

export const defaultMetricsPath = '/metrics';
export const defaultIdleAfter = '5m';
const minIdleMs = 10_000;

export const scaleShape = describedObject(
  'Horizontal autoscaling for a long-running job (spec.type: Service). If set, replicas is only the initial number of tasks. If no metric is specified, the target is 80% CPU utilization.',
  {
    min: withDefault(
      count(
        'The minimum number of tasks. With 0, the job scales to zero while its Service receives no traffic, and the next connection is held until a task is ready.',
        { maximum: 100_000 },
      ),
      1,
    ),
    max: count('The maximum number of tasks.', { minimum: 1, maximum: 100_000 }),
    cpu: share('CPU'),
    memory: share('memory'),
    perReplica: optional(
      quantities(
        'Custom metrics that the tasks export, each with the target value per task. If the tasks export no metric with a given name that ends in `_per_second`, the rate of the matching `_total` counter is used, such as `requests_total` for `requests_per_second`.',
      ),
    ),
    metrics: optional(
      describedObject('The HTTP endpoint on each task from which the perReplica metrics are scraped.', {
        port: optional(portReference),
        path: withDefault(
          text('The HTTP path that serves metrics in the Prometheus text format.', {
            pattern: '^/',
            expected: 'a path that starts with a slash, such as /metrics',
            maxLength: 1024,
          }),
          defaultMetricsPath,
        ),
      }),
    ),
    idleAfter: withDefault(
      durationText(
        'With `min: 0`, how long the job must receive no traffic before it scales to zero, such as 5m.',
      ),
      defaultIdleAfter,
    ),
    behavior: optional(behaviorShape),
  },
);

export const scaleStatusShape = describedObject(
  'The state of horizontal autoscaling. Set only for jobs with `spec.scale`.',
  {
    replicas: count('The desired number of tasks, as computed by the autoscaler.'),
    reason: optional(text('A human-readable explanation of the desired number of tasks.')),
    lastScaleTime: optional(time('The time at which the desired number of tasks last changed.')),
    lastDemandTime: optional(
      time("The time at which a node last reported traffic to the job's Services. Used only if `min` is 0."),
    ),
    metrics: optional(
      list(
        closedObject({
          name: text('The name of the metric.'),
          current: optional(text('The last observed value. Unset if the metric could not be read.')),
          target: text('The target value.'),
        }),
        'The current and target value of each metric.',
      ),
    ),
  },
);

export type JobScale = Static<typeof scaleShape>;
export type JobScaleStatus = Static<typeof scaleStatusShape>;

const metricName = /^[a-zA-Z_:][a-zA-Z0-9_:]*$/;

/** Validates the horizontal autoscaling settings. `path` is the field path of `scale` in its object. */
export function scaleCauses(scale: JobScale | undefined, path: string): Cause[] {
  if (!scale) return [];
  const { min, max, perReplica = {}, idleAfter, behavior } = scale;
  const idleMs = durationMs(idleAfter);
  return [
    ...(min > max ? [{ field: `${path}.min`, message: `must be less than or equal to max (${max})` }] : []),
    ...causeIf(
      `${path}.idleAfter`,
      idleMs === undefined
        ? durationError(idleAfter)
        : idleMs < minIdleMs && `must be at least ${minIdleMs / 1000}s`,
    ),
    ...Object.entries(perReplica).flatMap(([name, amount]): Cause[] => {
      const field = `${path}.perReplica[${name}]`;
      if (!metricName.test(name))
        return [
          { field, message: 'the key must be a valid Prometheus metric name, such as requests_per_second' },
        ];
      return parseQuantity(amount).nano > 0n ? [] : [{ field, message: 'must be greater than 0' }];
    }),
    ...behaviorCauses(behavior, `${path}.behavior`),
  ];
}

/** Warns about metrics that can never be collected from the tasks, which would keep the job from scaling. */
export function scaleWarnings(scale: JobScale | undefined, spec: TemplateSpec, path: string): string[] {
  if (!scale) return [];
  const sidecars = (spec.initContainers ?? []).filter(({ restartPolicy }) => restartPolicy === 'Always');
  const containers = [...spec.containers, ...sidecars];
  const unrequested = Object.entries(utilizationTargets(scale)).flatMap(([resource, share]) =>
    (hasTaskResources(spec) && taskRequests(spec)[resource] !== undefined ? [] : containers)
      .filter(({ resources }) => resources.requests?.[resource] === undefined)
      .map(
        ({ name }) =>
          `${path}.${resource}: the target ${share} is a percentage of the request, but container "${name}" has no ${resource} request; the job cannot scale on this metric until the template or a LimitRange sets one`,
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
      : 'no container declares a port; specify the port that serves the perReplica metrics';
  return ports.some(({ name }) => name === port) ? undefined : `no container has a port named "${port}"`;
}
