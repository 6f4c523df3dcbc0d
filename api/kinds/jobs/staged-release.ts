/** Schemas and validation for staged releases: `spec.update.release` and `status.release` (design 0094). */
import { type Static, Type } from 'typebox';
import { durationError } from '../../../lib/duration.ts';
import type { Cause } from '../../meta/api-error.ts';
import {
  closedObject,
  count,
  describedObject,
  durationText,
  intOrPercent,
  list,
  oneOf,
  optional,
  text,
  time,
} from '../shapes.ts';
import { queryWindowMs } from './query-window.ts';

const longestStepMs = 720 * 3_600_000;

const stepShape = closedObject({
  replicas: optional(
    intOrPercent(
      'The number or percentage (rounded down) of tasks that run the new version. Defaults to enough tasks for `traffic`, and is at least one task. Without `traffic`, a percentage also limits the share of traffic.',
    ),
  ),
  traffic: optional(
    text(
      'The percentage of traffic that the new version receives through Ingresses, Gateways and Service addresses. DNS answers that list tasks give it at most this share.',
      { pattern: '^(100|[0-9]{1,2})%$', expected: 'a whole percentage from 0% to 100%, such as 5%' },
    ),
  ),
  pause: optional(
    durationText(
      'How long the step lasts after its tasks are available, such as 10m, or "manual" to wait for `gantry rollout promote`. If unset, the step ends as soon as the gates pass.',
    ),
  ),
});

const errorRateShape = describedObject(
  'Limits the 5xx responses and failed connections of the new version, as the Ingress and Gateway proxies count them.',
  {
    max: text('The highest acceptable percentage of failed requests.', {
      pattern: '^[0-9]{1,2}(\\.[0-9]{1,4})?%$',
      expected: 'a percentage below 100%, such as 1% or 0.5%',
    }),
    minRequests: optional(
      count('The number of requests that each step needs for a result. Defaults to 20.', { minimum: 1 }),
    ),
  },
);

const prometheusShape = describedObject(
  'Requires every value that a Prometheus query returns to be within bounds.',
  {
    url: text('The base URL of the server, such as http://prometheus.monitoring.svc:9090.', {
      maxLength: 2000,
    }),
    query: text(
      'A PromQL query. $(TASKS) expands to a regular expression that matches the names of the tasks of the new version. Each step lasts at least as long as the query looks back, and at least two minutes.',
      { minLength: 1, maxLength: 4000 },
    ),
    min: optional(Type.Number({ description: 'The lowest acceptable value.' })),
    max: optional(Type.Number({ description: 'The highest acceptable value.' })),
  },
);

const gateShape = closedObject({
  probe: optional(
    text('The name of a Probe in the same namespace whose check must succeed.', {
      minLength: 1,
      maxLength: 253,
    }),
  ),
  errorRate: optional(errorRateShape),
  prometheus: optional(prometheusShape),
});

export const releaseShape = describedObject(
  'Rolls each new template out in steps, and rolls it back if a gate fails.',
  {
    steps: list(stepShape, 'The steps, in order. After the last one, all remaining tasks are updated.', {
      minItems: 1,
      maxItems: 50,
    }),
    gates: optional(
      list(gateShape, 'The checks that must pass before a step ends.', { minItems: 1, maxItems: 10 }),
    ),
    periodSeconds: optional(
      count('How often the gates are checked. Defaults to 15.', { minimum: 2, maximum: 3600 }),
    ),
    failureThreshold: optional(
      count('The number of consecutive failures of a gate that rolls the release back. Defaults to 3.', {
        minimum: 1,
      }),
    ),
    startTime: optional(time('The time before which no release starts.')),
  },
);

const gateStatusShape = closedObject({
  result: oneOf(['Passed', 'Failed', 'NoData'], 'The result of the last check.'),
  message: text('What the last check found.'),
  failures: optional(count('The number of failed checks since the gate last passed.')),
  requests: optional(Type.Number({ description: 'For an error rate, the requests counted in this step.' })),
  errors: optional(Type.Number({ description: 'For an error rate, how many of these requests failed.' })),
  expectedErrors: optional(
    Type.Number({
      description:
        'For an error rate, how many of these requests the stable version would have failed while it exceeded the limit too.',
    }),
  ),
});

export const releaseStatusShape = describedObject(
  'The state of the latest staged release. Set by the release controller.',
  {
    version: text('The new version: a template hash, or for a Deployment the name of a ReplicaSet.'),
    previousVersion: text('The version that was stable when the release began.'),
    generation: count("The job's generation when the release began."),
    phase: oneOf(
      ['Scheduled', 'Updating', 'Paused', 'Promoted', 'RollingBack', 'RolledBack', 'Canceled'],
      'The state of the release.',
    ),
    step: count('The current step, starting at 1.', { minimum: 1 }),
    reason: text('What the release waits for, or why it ended, as one CamelCase word.'),
    message: text('The step and the results of the gates, as a sentence.'),
    traffic: optional(text('The percentage of traffic that the current step gives the new version.')),
    shareExceededTime: optional(
      time(
        'The first time at which the new version served beyond its share, because no stable task was ready.',
      ),
    ),
    pauseStartTime: optional(time('The time at which the tasks of this step became available.')),
    lastCheckTime: optional(time('The time at which the gates were last checked.')),
    gates: optional(list(gateStatusShape, 'The state of each gate, in the order of the spec.')),
    restoredGeneration: optional(
      count('After a rollback, the generation of the Deployment with the restored template.'),
    ),
  },
);

export type ReleasePlan = Static<typeof releaseShape>;
export type ReleaseStep = Static<typeof stepShape>;
export type ReleaseGate = Static<typeof gateShape>;
export type ErrorRateGate = Static<typeof errorRateShape>;
export type PrometheusGate = Static<typeof prometheusShape>;
export type ReleaseStatus = Static<typeof releaseStatusShape>;
export type GateStatus = Static<typeof gateStatusShape>;

export function releaseCauses({ steps, gates = [] }: ReleasePlan, path: string): Cause[] {
  const needsTraffic = gates.some(({ errorRate }) => errorRate);
  return [
    ...steps.flatMap((step, at) => stepCauses(step, `${path}.steps[${at}]`, needsTraffic)),
    ...gates.flatMap((gate, at) => gateCauses(gate, `${path}.gates[${at}]`)),
  ];
}

function stepCauses({ replicas, traffic, pause }: ReleaseStep, path: string, needsTraffic: boolean): Cause[] {
  if (replicas === undefined && traffic === undefined)
    return [{ field: path, message: 'must set replicas, traffic or both' }];
  const amount = Number.parseInt(String(replicas), 10);
  if (amount === 0 || (typeof replicas === 'string' && amount > 100))
    return [{ field: `${path}.replicas`, message: 'must be at least 1, or from 1% to 100%' }];
  if (needsTraffic && Number.parseInt(traffic ?? '', 10) === 0)
    return [
      { field: `${path}.traffic`, message: 'must be above 0%, because the errorRate gate needs requests' },
    ];
  const problem = pause === undefined || pause === 'manual' ? undefined : durationError(pause, longestStepMs);
  return problem ? [{ field: `${path}.pause`, message: `${problem}, or "manual"` }] : [];
}

function gateCauses(gate: ReleaseGate, path: string): Cause[] {
  if (Object.keys(gate).length !== 1)
    return [{ field: path, message: 'must set exactly one of probe, errorRate and prometheus' }];
  if (!gate.prometheus) return [];
  const { url, query, min, max } = gate.prometheus;
  const field = `${path}.prometheus`;
  if (!URL.canParse(url) || !/^https?:\/\/[^@?#]+$/.test(url))
    return [
      {
        field: `${field}.url`,
        message: 'must be an http or https URL without credentials, query or fragment',
      },
    ];
  if ((queryWindowMs(query) ?? Number.POSITIVE_INFINITY) > longestStepMs)
    return [
      {
        field: `${field}.query`,
        message: 'each range must be a duration in s, m, h or d, such as [5m], with at most 30d in total',
      },
    ];
  if (min === undefined && max === undefined) return [{ field, message: 'must set min, max or both' }];
  return min !== undefined && max !== undefined && min > max
    ? [{ field: `${field}.min`, message: `must not be greater than max (${max})` }]
    : [];
}
