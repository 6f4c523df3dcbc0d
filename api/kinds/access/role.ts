/**
 * Role and ClusterRole (rbac.authorization.k8s.io/v1): what somebody may do, in one namespace or everywhere.
 */
import type { Static } from 'typebox';
import { pathSegmentError } from '../../meta/names.ts';
import { ageColumn, defineKind, nameColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { closedObject, labelSelectorShape, list, objectShape, optional, withDefault } from '../shapes.ts';
import { policyRuleShape, ruleCauses } from './policy-rule.ts';

const rules = withDefault(list(policyRuleShape, 'What is allowed; there is nothing that forbids.'), []);

const roleShape = objectShape(names.Role, { rules }, 'What somebody may do in its namespace.');

const clusterRoleShape = objectShape(
  names.ClusterRole,
  {
    rules,
    aggregationRule: optional(
      closedObject(
        {
          clusterRoleSelectors: optional(
            list(labelSelectorShape, 'Each finds ClusterRoles by their labels.'),
          ),
        },
        { description: 'Other ClusterRoles whose rules are part of this one.' },
      ),
    ),
  },
  'What somebody may do everywhere, or in the namespaces it is bound in.',
);

export type Role = Static<typeof roleShape>;
export type ClusterRole = Static<typeof clusterRoleShape>;

export const roleKind = defineKind<Role>({
  ...names.Role,
  description: 'What somebody may do in its namespace.',
  schema: roleShape,
  statusSubresource: false,
  columns: [nameColumn, ageColumn],
  strategy: {
    nameError: pathSegmentError,
    validate: (role) => ruleCauses(role.rules, { inNamespace: true }),
  },
});

export const clusterRoleKind = defineKind<ClusterRole>({
  ...names.ClusterRole,
  description: 'What somebody may do everywhere, or in the namespaces it is bound in.',
  schema: clusterRoleShape,
  statusSubresource: false,
  columns: [nameColumn, ageColumn],
  strategy: {
    nameError: pathSegmentError,
    validate: (role) => ruleCauses(role.rules, { inNamespace: false }),
  },
});
