/**
 * RoleBinding and ClusterRoleBinding (rbac.authorization.k8s.io/v1) grant a role in one namespace or
 * cluster-wide.
 */

import { isDeepStrictEqual } from 'node:util';
import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { pathSegmentError } from '../../meta/names.ts';
import { ageColumn, type Column, defineKind, nameColumn, textColumn, wideOnly } from '../define-kind.ts';
import { rules } from '../field-rules.ts';
import { names } from '../names.ts';
import {
  atomic,
  closedObject,
  describedObject,
  list,
  objectShape,
  oneOf,
  optional,
  text,
  withDefault,
} from '../shapes.ts';
import { among, anyName, dnsSubdomain } from '../value-rules.ts';

const { group } = names.Role;

const subjectShape = closedObject({
  kind: oneOf(['User', 'Group', 'ServiceAccount'], 'The kind of the subject.'),
  apiGroup: optional(text('The API group of the subject. Defaulted by the server.')),
  name: text('Name of the user, group or service account.', { minLength: 1 }),
  namespace: optional(text('The namespace of the subject, if it is a service account.')),
});

const members = {
  subjects: withDefault(
    list(subjectShape, 'The users, groups and service accounts that are granted the role.'),
    [],
  ),
  roleRef: atomic(
    describedObject('The role to grant. Immutable; create a new binding to change it.', {
      apiGroup: withDefault(oneOf(['', group], 'API group of the role.'), group),
      kind: oneOf(
        ['Role', 'ClusterRole'],
        'The kind of role to grant: a Role in the same namespace, or a ClusterRole.',
      ),
      name: text('Name of the role.', { minLength: 1 }),
    }),
  ),
};

const roleBindingShape = objectShape(
  names.RoleBinding,
  'A RoleBinding grants a role to subjects within its namespace.',
  members,
);
const clusterRoleBindingShape = objectShape(
  names.ClusterRoleBinding,
  'A ClusterRoleBinding grants a ClusterRole to subjects cluster-wide.',
  members,
);

export type RoleBinding = Static<typeof roleBindingShape>;
export type ClusterRoleBinding = Static<typeof clusterRoleBindingShape>;
export type Subject = Static<typeof subjectShape>;

type Binding = Pick<RoleBinding, 'subjects' | 'roleRef'>;

const columns: Column<RoleBinding | ClusterRoleBinding>[] = [
  nameColumn,
  textColumn('Role', 'The role that the binding grants.', ({ roleRef }) => `${roleRef.kind}/${roleRef.name}`),
  ageColumn,
  wideOnly(
    textColumn('Subjects', 'The subjects that are granted the role.', ({ subjects }) =>
      subjects.map(({ namespace, name }) => (namespace ? `${namespace}/${name}` : name)).join(','),
    ),
  ),
];

export const roleBindingKind = defineKind<RoleBinding>({
  ...names.RoleBinding,
  schema: roleBindingShape,
  columns,
  strategy: { nameError: pathSegmentError, applyDefaults: defaultGroups, validate: bindingCauses },
});

export const clusterRoleBindingKind = defineKind<ClusterRoleBinding>({
  ...names.ClusterRoleBinding,
  schema: clusterRoleBindingShape,
  columns,
  strategy: {
    nameError: pathSegmentError,
    applyDefaults: defaultGroups,
    validate: (binding, old) => [
      ...accountCauses(binding),
      ...bindingCauses(binding, old),
      ...(binding.roleRef.kind === 'ClusterRole'
        ? []
        : [
            {
              field: 'roleRef.kind',
              message: 'must be ClusterRole, because a Role is limited to one namespace',
            },
          ]),
    ],
  },
});

/**
 * Sets the default `apiGroup` of the roleRef and of each subject. An empty string counts as unset, because
 * typed clients send that for an omitted field.
 */
function defaultGroups({ subjects, roleRef }: Binding): void {
  roleRef.apiGroup ||= group;
  for (const subject of subjects) subject.apiGroup ||= subject.kind === 'ServiceAccount' ? '' : group;
}

/**
 * Checks that each ServiceAccount subject of a ClusterRoleBinding specifies a namespace. A RoleBinding needs
 * no such check, because its subjects default to the binding's own namespace.
 */
function accountCauses({ subjects }: Binding): Cause[] {
  return subjects.flatMap(({ kind, namespace }, index): Cause[] =>
    kind === 'ServiceAccount' && !namespace
      ? [
          {
            field: `subjects[${index}].namespace`,
            message: 'a ServiceAccount subject must specify its namespace',
          },
        ]
      : [],
  );
}

const memberCauses = rules<Binding>({
  roleRef: { name: anyName },
  'subjects[]': ({ kind, apiGroup = '', name }: Subject) =>
    kind === 'ServiceAccount'
      ? { name: dnsSubdomain(name), apiGroup: among('')(apiGroup) }
      : { apiGroup: among(group)(apiGroup) },
});

function bindingCauses(binding: Binding, old?: Binding): Cause[] {
  return [...memberCauses(binding), ...roleRefCauses(binding, old)];
}

function roleRefCauses({ roleRef }: Binding, old?: Binding): Cause[] {
  if (!old || isDeepStrictEqual(old.roleRef, roleRef)) return [];
  const message = 'cannot be changed; create a new binding instead';
  return [{ field: 'roleRef', message, reason: 'FieldValueForbidden' }];
}
