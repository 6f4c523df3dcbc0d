/**
 * Schemas and validation for `affinity`: node affinity, and affinity and anti-affinity between tasks. The
 * field names are those of the Kubernetes PodSpec, so "pod" in a name means task. Shared by Task and the Job
 * template.
 */
import Type, { type Static } from 'typebox';
import type { Rule } from '../field-rules.ts';
import { labelKeyClashes, validateSelector } from '../selector-rules.ts';
import {
  atomic,
  closedObject,
  count,
  describedObject,
  labelSelectorShape,
  list,
  oneOf,
  optional,
  text,
  withDefault,
} from '../shapes.ts';
import { dnsLabel, qualifiedName } from '../value-rules.ts';

const nodeSelectorTermShape = describedObject('A set of requirements. A node must satisfy all of them.', {
  matchExpressions: optional(
    list(
      closedObject({
        key: text('The node label that the requirement applies to.'),
        operator: oneOf(
          ['In', 'NotIn', 'Exists', 'DoesNotExist', 'Gt', 'Lt'],
          "How the label's value is compared with values. Gt and Lt compare integers.",
        ),
        values: optional(
          Type.Array(Type.String(), {
            description: 'The values to compare the label with. Not used by Exists and DoesNotExist.',
          }),
        ),
      }),
      'Requirements on the labels of the node. All of them must match.',
    ),
  ),
  matchFields: optional(
    list(
      closedObject({
        key: oneOf(['metadata.name'], 'The node field that the requirement applies to.'),
        operator: oneOf(
          ['In', 'NotIn'],
          'Whether the value of the node field must be one of `values` (In) or none of them (NotIn).',
        ),
        values: Type.Array(Type.String(), { description: 'The values to compare the field with.' }),
      }),
      'Requirements on the fields of the node. All of them must match.',
    ),
  ),
});

export const nodeSelectorTermsShape = list(
  nodeSelectorTermShape,
  'A list of node selector terms. A node must match at least one of them.',
  { minItems: 1 },
);

const nodeAffinityShape = describedObject(
  'Constraints and preferences for the nodes that the task runs on.',
  {
    requiredDuringSchedulingIgnoredDuringExecution: optional(
      atomic(
        describedObject(
          'Required node affinity. The task is scheduled only on a node that matches these requirements.',
          { nodeSelectorTerms: nodeSelectorTermsShape },
        ),
      ),
    ),
    preferredDuringSchedulingIgnoredDuringExecution: optional(
      list(
        closedObject({
          weight: count('The weight of this term, from 1 to 100.', { minimum: 1, maximum: 100 }),
          preference: withDefault(nodeSelectorTermShape, {}),
        }),
        'Scheduling preferences. Each term that a node matches adds its weight to the score of the node.',
      ),
    ),
  },
);

const affinityTermShape = describedObject(
  'Selects a set of tasks, and the topology domain that this task should share with them (affinity) or avoid (anti-affinity).',
  {
    labelSelector: optional(labelSelectorShape),
    topologyKey: text(
      'The node label that defines co-location. Nodes with the same value of this label are in the same topology domain.',
      { minLength: 1 },
    ),
    namespaces: optional(
      list(
        Type.String(),
        "The namespaces in which to match tasks. If neither this nor namespaceSelector is set, the task's own namespace is used.",
        {
          maxItems: 100,
        },
      ),
    ),
    namespaceSelector: optional(labelSelectorShape),
    matchLabelKeys: optional(
      list(Type.String(), 'Label keys for which a matching task must have the same value as this task.', {
        maxItems: 32,
      }),
    ),
    mismatchLabelKeys: optional(
      list(
        Type.String(),
        'Label keys for which a matching task must have a different value than this task.',
        { maxItems: 32 },
      ),
    ),
  },
);

const taskAffinityShape = describedObject(
  'The tasks that this task runs near (podAffinity) or away from (podAntiAffinity).',
  {
    requiredDuringSchedulingIgnoredDuringExecution: optional(
      list(
        affinityTermShape,
        'Hard requirements. The task is scheduled only on a node that satisfies all of these terms.',
        { maxItems: 32 },
      ),
    ),
    preferredDuringSchedulingIgnoredDuringExecution: optional(
      list(
        closedObject({
          weight: count("How much this term changes a node's score when it matches, from 1 to 100.", {
            minimum: 1,
            maximum: 100,
          }),
          podAffinityTerm: affinityTermShape,
        }),
        "Scheduling preferences. Each matching term raises (affinity) or lowers (anti-affinity) a node's score by its weight.",
        { maxItems: 32 },
      ),
    ),
  },
);

export const affinityShape = describedObject(
  'Scheduling constraints and preferences: which nodes the task runs on, and which other tasks it runs near or away from.',
  {
    nodeAffinity: optional(nodeAffinityShape),
    podAffinity: optional(taskAffinityShape),
    podAntiAffinity: optional(taskAffinityShape),
  },
);

export type NodeSelectorTerm = Static<typeof nodeSelectorTermShape>;
export type Affinity = Static<typeof affinityShape>;
export type AffinityTerm = Static<typeof affinityTermShape>;
type TaskAffinity = Static<typeof taskAffinityShape>;

/** Applies a rule to the required and the preferred terms. */
export const affinityTermRules = (term: Rule<AffinityTerm>): Rule<TaskAffinity> => ({
  'requiredDuringSchedulingIgnoredDuringExecution[]': term,
  'preferredDuringSchedulingIgnoredDuringExecution[]': { podAffinityTerm: term },
});

export const taskAffinityRules: Rule<TaskAffinity> = affinityTermRules([
  { topologyKey: qualifiedName, 'namespaces[]': dnsLabel },
  { labelSelector: validateSelector, namespaceSelector: validateSelector },
  ({ labelSelector, matchLabelKeys = [], mismatchLabelKeys = [] }: AffinityTerm, path: string) => [
    ...labelKeyClashes(matchLabelKeys, labelSelector, `${path}.matchLabelKeys`),
    // The selector may use these keys, for example to require that the other tasks have the label at all.
    ...labelKeyClashes(mismatchLabelKeys, labelSelector && {}, `${path}.mismatchLabelKeys`),
  ],
]);
