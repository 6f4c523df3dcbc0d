/**
 * Role and ClusterRole (rbac.authorization.k8s.io/v1): sets of permissions for one namespace or for the whole
 * cluster.
 */

import type { Static } from 'typebox';
import { pathSegmentError } from '../../meta/names.ts';
import { ageColumn, defineKind, nameColumn } from '../define-kind.ts';
import { rules } from '../field-rules.ts';
import { names } from '../names.ts';
import { describedObject, labelSelectorShape, list, objectShape, optional, withDefault } from '../shapes.ts';
import { labelSelector } from '../value-rules.ts';
import { policyRuleShape, ruleCauses } from './policy-rule.ts';

const rulesShape = withDefault(
  list(policyRuleShape, 'The permissions of the role. Rules only allow access; there are no deny rules.'),
  [],
);

const roleShape = objectShape(names.Role, 'A Role is a set of permissions within a namespace.', {
  rules: rulesShape,
});

const clusterRoleShape = objectShape(
  names.ClusterRole,
  'A ClusterRole is a set of permissions that can be granted cluster-wide or in individual namespaces.',
  {
    rules: rulesShape,
    aggregationRule: optional(
      describedObject('Selects other ClusterRoles whose rules are aggregated into this one.', {
        clusterRoleSelectors: optional(
          list(labelSelectorShape, 'Label selectors for the ClusterRoles to aggregate.'),
        ),
      }),
    ),
  },
);

export type Role = Static<typeof roleShape>;
export type ClusterRole = Static<typeof clusterRoleShape>;

export const roleKind = defineKind<Role>({
  ...names.Role,
  schema: roleShape,
  columns: [nameColumn, ageColumn],
  strategy: {
    nameError: pathSegmentError,
    validate: (role) => ruleCauses(role.rules, { inNamespace: true }),
  },
});

const aggregationCauses = rules<NonNullable<ClusterRole['aggregationRule']>>({
  'clusterRoleSelectors[]!': labelSelector,
});

export const clusterRoleKind = defineKind<ClusterRole>({
  ...names.ClusterRole,
  schema: clusterRoleShape,
  columns: [nameColumn, ageColumn],
  strategy: {
    nameError: pathSegmentError,
    validate: (role) => [
      ...ruleCauses(role.rules, { inNamespace: false }),
      ...aggregationCauses(role.aggregationRule, 'aggregationRule'),
    ],
  },
});
