/**
 * One rule of a Role or ClusterRole (rbac.authorization.k8s.io/v1): the verbs allowed on resources or on
 * non-resource URLs.
 */
import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { closedObject, list, optional, text } from '../shapes.ts';

export const policyRuleShape = closedObject({
  verbs: list(
    text('An API verb: get, list, watch, create, update, patch, delete, deletecollection, or * for all.'),
    'The verbs that the rule allows.',
    {
      minItems: 1,
    },
  ),
  apiGroups: optional(
    list(
      text('An API group. "" is the core group, and * matches all groups.'),
      'API groups of the resources.',
    ),
  ),
  resources: optional(
    list(
      text('A resource, such as jobs, jobs/status, */scale or *.'),
      'The resources and subresources that the rule applies to.',
    ),
  ),
  resourceNames: optional(
    list(
      text('The name of an object that the rule applies to.'),
      'Restricts the rule to objects with these names. If empty, the rule applies to all objects.',
    ),
  ),
  nonResourceURLs: optional(
    list(
      text('A path such as /metrics. A trailing * matches any suffix.'),
      'The non-resource URLs that the rule applies to.',
    ),
  ),
});

export type PolicyRule = Static<typeof policyRuleShape>;

/** Validates RBAC rules. `inNamespace` is true for a Role, which may not have nonResourceURLs. */
export function ruleCauses(rules: readonly PolicyRule[], { inNamespace }: { inNamespace: boolean }): Cause[] {
  return rules.flatMap((rule, index) => {
    const problem = ruleProblem(rule, inNamespace);
    return problem === undefined ? [] : [{ field: `rules[${index}]`, message: problem }];
  });
}

function ruleProblem(
  { apiGroups = [], resources = [], resourceNames = [], nonResourceURLs = [] }: PolicyRule,
  inNamespace: boolean,
): string | undefined {
  if (nonResourceURLs.length === 0)
    return apiGroups.length === 0 || resources.length === 0
      ? 'must specify both apiGroups and resources'
      : undefined;
  if (inNamespace) return 'nonResourceURLs are only allowed in a ClusterRole';
  return apiGroups.length + resources.length + resourceNames.length > 0
    ? 'must specify either resources or nonResourceURLs, not both'
    : undefined;
}
