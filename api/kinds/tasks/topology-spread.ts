/**
 * Schema and validation for `topologySpreadConstraints`, which control how evenly matching tasks are spread
 * across topology domains, as in the Kubernetes PodSpec.
 */
import Type, { type Static } from 'typebox';
import type { Messages, Rule } from '../field-rules.ts';
import { labelKeyClashes, validateSelector } from '../selector-rules.ts';
import {
  count,
  describedObject,
  labelSelectorShape,
  list,
  oneOf,
  optional,
  text,
  withDefault,
} from '../shapes.ts';
import { qualifiedName } from '../value-rules.ts';

const inclusionPolicies = ['Honor', 'Ignore'] as const;

const spreadConstraintShape = describedObject(
  'Limits how unevenly matching tasks may be spread across topology domains.',
  {
    maxSkew: count(
      'The maximum allowed difference between the number of matching tasks in a domain and the number in the domain with the fewest.',
      { minimum: 1 },
    ),
    topologyKey: text(
      'The node label that defines the topology domains. Nodes with the same value of this label are in the same domain.',
      { minLength: 1 },
    ),
    whenUnsatisfiable: oneOf(
      ['DoNotSchedule', 'ScheduleAnyway'],
      'What to do if the constraint cannot be satisfied. DoNotSchedule keeps the task pending. ScheduleAnyway prefers the nodes that minimize the skew.',
    ),
    labelSelector: optional(labelSelectorShape),
    matchLabelKeys: optional(
      list(
        Type.String(),
        'A list of label keys. Only tasks that have the same values for these labels as this task are counted when the skew is computed.',
        {
          maxItems: 32,
        },
      ),
    ),
    minDomains: optional(
      count(
        'The minimum number of eligible domains. If there are fewer, the skew is computed as if an empty domain existed.',
        { minimum: 1 },
      ),
    ),
    nodeAffinityPolicy: withDefault(
      oneOf(
        inclusionPolicies,
        "Whether nodes that the task's nodeSelector and node affinity exclude are left out (Honor) or included (Ignore) when the skew is computed.",
      ),
      'Honor',
    ),
    nodeTaintsPolicy: withDefault(
      oneOf(
        inclusionPolicies,
        'Whether nodes with taints that the task does not tolerate are left out (Honor) or included (Ignore) when the skew is computed.',
      ),
      'Ignore',
    ),
  },
);

export const spreadConstraintsShape = list(
  spreadConstraintShape,
  'How matching tasks are spread across topology domains, such as zones. All constraints must be satisfied.',
  { maxItems: 16, mapKeys: ['topologyKey', 'whenUnsatisfiable'] },
);

export type SpreadConstraint = Static<typeof spreadConstraintShape>;

export const minDomainsRule = ({ minDomains, whenUnsatisfiable }: SpreadConstraint): Messages => ({
  minDomains:
    minDomains !== undefined &&
    whenUnsatisfiable !== 'DoNotSchedule' &&
    'may only be set when whenUnsatisfiable is DoNotSchedule',
});

export const spreadRules: Rule<SpreadConstraint> = [
  { topologyKey: qualifiedName, labelSelector: validateSelector },
  minDomainsRule,
  ({ matchLabelKeys = [], labelSelector }: SpreadConstraint, field: string) =>
    labelKeyClashes(matchLabelKeys, labelSelector, `${field}.matchLabelKeys`),
];
