/**
 * The default ClusterRoles of every cluster, as in Kubernetes. The roles view, edit, admin and cluster-admin
 * are for users, and the traits of each kind say what they grant. The others are for add-ons.
 */

import { clusterInfo, publicNamespace } from '../../kinds/access/cluster-info.ts';
import type { PolicyRule } from '../../kinds/access/policy-rule.ts';
import { names } from '../../kinds/names.ts';
import type { DefaultRole, KindNames, Traits } from '../../kinds/traits.ts';
import { anonymousUser, groupNames } from '../user.ts';
import { addOnRoles } from './add-on-roles.ts';
import { issuerDiscoveryRole } from './issuer-discovery.ts';

/**
 * An annotation for the default RBAC roles. If it is `false` on a role, a newer API server does not update
 * that role at startup.
 */
export const autoUpdateAnnotation = 'rbac.authorization.kubernetes.io/autoupdate';

const read = ['get', 'list', 'watch'];
const write = ['create', 'update', 'patch', 'delete', 'deletecollection'];

/** A permission that the default role `role` grants, and the more privileged ones with it. */
interface Grant {
  role: DefaultRole;
  verbs: readonly string[];
  group: string;
  resource: string;
}

function grantsOf({ group, plural, traits: { roles } }: KindNames & { traits: Traits }): Grant[] {
  const reading = { role: roles.read, verbs: read };
  const writing = { role: roles.write, verbs: write };
  // Even a GET of these subresources can act on a task, so readers get no access.
  const connecting = [{ ...writing, verbs: read }, writing];
  const bySubresource: Record<string, Pick<Grant, 'role' | 'verbs'>[]> = {
    log: [reading],
    status: [reading],
    scale: [reading, writing],
    messages: connecting,
    proxy: connecting,
  };
  return [
    ...[reading, writing].map((access) => ({ ...access, group, resource: plural })),
    ...(roles.subresources ?? []).flatMap((name) =>
      (bySubresource[name] ?? [writing]).map((access) => ({
        ...access,
        group,
        resource: `${plural}/${name}`,
      })),
    ),
  ];
}

const grants: readonly Grant[] = [
  ...Object.values(names).flatMap(grantsOf),
  { role: 'view', verbs: read, group: 'metrics.k8s.io', resource: 'pods' },
  { role: 'view', verbs: read, group: 'metrics.k8s.io', resource: 'tasks' },
  // The releases of an application are recorded by its deployer or by `gantry apply`, and not by a controller.
  { role: 'edit', verbs: ['update', 'patch'], group: 'gantry.dev', resource: 'applications/status' },
  // Users write StoredImages by pushing to the registry, which checks the image's name.
  { role: 'edit', verbs: ['delete', 'deletecollection'], group: 'gantry.dev', resource: 'storedimages' },
  { role: 'edit', verbs: ['get', 'create', 'delete'], group: 'gantry.dev', resource: 'storedimages/content' },
];

/** Returns the grants of the given roles, as one rule for each API group and set of verbs. */
function rulesOf(roles: readonly DefaultRole[]): PolicyRule[] {
  const granted = grants.filter(({ role }) => roles.includes(role));
  return [...Map.groupBy(granted, ({ group, verbs }) => `${group} ${verbs}`).values()].map((alike) => ({
    verbs: [...alike[0]!.verbs],
    apiGroups: [alike[0]!.group],
    resources: [...new Set(alike.map(({ resource }) => resource))].sort(),
  }));
}

const everything: readonly PolicyRule[] = [
  { verbs: ['*'], apiGroups: ['*'], resources: ['*'] },
  { verbs: ['*'], nonResourceURLs: ['*'] },
];

/**
 * Builds an aggregated default ClusterRole, which inherits the rules of every ClusterRole labeled
 * `aggregate-to-<name>`. `lesser` names less privileged default roles. The new role also inherits the rules
 * that are aggregated to those roles.
 */
const aggregatedRole = (name: DefaultRole, lesser: readonly DefaultRole[] = []) => ({
  metadata: { name },
  rules: rulesOf([...lesser, name]),
  aggregationRule: {
    clusterRoleSelectors: [...lesser, name].map((role) => ({
      matchLabels: { [`${names.Role.group}/aggregate-to-${role}`]: 'true' },
    })),
  },
});

export const defaultRoles = [
  aggregatedRole('view'),
  aggregatedRole('edit', ['view']),
  aggregatedRole('admin', ['view', 'edit']),
  { metadata: { name: 'cluster-admin' }, rules: everything },
  issuerDiscoveryRole,
  ...addOnRoles,
];

export const defaultRoleBinding = {
  metadata: { name: 'cluster-admin' },
  subjects: [{ kind: 'Group', name: groupNames.masters }],
  roleRef: { kind: names.ClusterRole.kind, name: 'cluster-admin' },
};

/**
 * Allows reading the cluster-info ConfigMap, which holds the cluster CA. A joining machine reads it before
 * the machine has authenticated itself or verified the API server.
 */
export const clusterInfoRole = {
  metadata: { name: 'gantry:cluster-info', namespace: publicNamespace },
  rules: [{ verbs: ['get'], apiGroups: [''], resources: ['configmaps'], resourceNames: [clusterInfo] }],
};

export const clusterInfoBinding = {
  metadata: clusterInfoRole.metadata,
  subjects: [{ kind: 'User', name: anonymousUser.name }],
  roleRef: { kind: names.Role.kind, name: clusterInfoRole.metadata.name },
};
