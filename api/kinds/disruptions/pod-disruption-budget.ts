/**
 * PodDisruptionBudget (policy/v1) limits how many of the selected tasks voluntary disruptions may take down.
 * The eviction subresource and preemption enforce it (api/server/writes/disruption-guard.ts), and the
 * disruption controller reports its status.
 */

import Type, { type Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { pathSegmentError } from '../../meta/names.ts';
import { ageColumn, defineKind, integerColumn, nameColumn, textColumn } from '../define-kind.ts';
import { rules } from '../field-rules.ts';
import { anyConditionsShape, exactlyOneOf } from '../kubernetes-shapes.ts';
import { names } from '../names.ts';
import {
  closedObject,
  count,
  intOrPercent,
  labelSelectorShape,
  mapOf,
  objectShape,
  optional,
  time,
  withDefault,
} from '../shapes.ts';
import { labelSelector, standardConditions } from '../value-rules.ts';

const podDisruptionBudgetShape = objectShape(
  names.PodDisruptionBudget,
  'Limits how many of the selected tasks may be taken down by voluntary disruptions, such as a node drain.',
  {
    spec: withDefault(
      closedObject({
        selector: optional({ ...labelSelectorShape, 'x-kubernetes-patch-strategy': 'replace' }),
        minAvailable: optional(
          intOrPercent(
            'The number or percentage (rounded up) of selected tasks that must remain healthy after an eviction.',
          ),
        ),
        maxUnavailable: optional(
          intOrPercent(
            'The number or percentage (rounded up) of selected tasks that may be unavailable after an eviction. Works only for tasks that belong to a job.',
          ),
        ),
        unhealthyPodEvictionPolicy: optional(
          exactlyOneOf(
            ['IfHealthyBudget', 'AlwaysAllow'],
            'Specifies when a task that is running but not ready may be evicted: only while the budget is satisfied (IfHealthyBudget), or always (AlwaysAllow).',
          ),
        ),
      }),
      {},
    ),
    status: withDefault(
      closedObject({
        observedGeneration: optional(Type.Integer()),
        currentHealthy: withDefault(count('The current number of healthy tasks.'), 0),
        desiredHealthy: withDefault(count('The minimum number of tasks that must be healthy.'), 0),
        expectedPods: withDefault(count('The expected total number of tasks that the budget covers.'), 0),
        disruptionsAllowed: withDefault(count('The number of tasks that may currently be evicted.'), 0),
        disruptedPods: optional(
          mapOf<string>(
            time('When the eviction started.'),
            'The pods whose eviction is in progress, each with the time at which it started.',
          ),
        ),
        conditions: optional(anyConditionsShape),
      }),
      {},
    ),
  },
);

export type PodDisruptionBudget = Static<typeof podDisruptionBudgetShape>;

const atMostAll = (amount: number | string) =>
  typeof amount === 'string' && Number.parseInt(amount, 10) > 100 && 'must not be greater than 100%';

const specCauses = rules<PodDisruptionBudget['spec']>({
  selector: labelSelector,
  minAvailable: atMostAll,
  maxUnavailable: atMostAll,
});
const statusCauses = rules<PodDisruptionBudget['status']>({ conditions: standardConditions });

export const podDisruptionBudgetKind = defineKind<PodDisruptionBudget>({
  ...names.PodDisruptionBudget,
  schema: podDisruptionBudgetShape,
  columns: [
    nameColumn,
    textColumn('Min Available', 'The number or percentage of tasks that must remain healthy.', ({ spec }) =>
      shown(spec.minAvailable),
    ),
    textColumn('Max Unavailable', 'The number or percentage of tasks that may be unavailable.', ({ spec }) =>
      shown(spec.maxUnavailable),
    ),
    integerColumn(
      'Allowed Disruptions',
      'The number of tasks that may currently be evicted.',
      ({ status }) => status.disruptionsAllowed,
    ),
    ageColumn,
  ],
  strategy: {
    nameError: pathSegmentError,
    validate: ({ spec }): Cause[] => [
      ...specCauses(spec, 'spec'),
      ...(spec.minAvailable !== undefined && spec.maxUnavailable !== undefined
        ? [{ field: 'spec', message: 'minAvailable and maxUnavailable cannot be both set' }]
        : []),
    ],
    validateStatus: ({ status }) => statusCauses(status, 'status'),
  },
});

function shown(value: number | string | undefined): string {
  return value === undefined ? 'N/A' : String(value);
}
