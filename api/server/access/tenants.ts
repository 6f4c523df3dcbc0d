/** Classifies users for the limits on requests and storage: administrator, system component, or tenant. */
import { systemNamespace } from '../../kinds/names.ts';
import { componentNames, nodeNameOf, parseServiceAccountName, type User } from '../user.ts';
import { authorize } from './authorize.ts';
import type { Grants } from './grants.ts';

const components: readonly string[] = Object.values(componentNames);

/**
 * Returns whether the user is a system component: a node agent, a control plane component, or an add-on that
 * runs under a service account in kube-system.
 */
export function isSystemComponent(user: User): boolean {
  return (
    components.includes(user.name) ||
    nodeNameOf(user) !== undefined ||
    parseServiceAccountName(user.name)?.namespace === systemNamespace
  );
}

/**
 * Returns whether the user is in system:masters or has all permissions through a ClusterRoleBinding. This
 * evaluates RBAC, so call it after cheaper checks.
 */
export function isClusterAdmin(user: User, grants: Pick<Grants, 'of'>): boolean {
  return authorize({ user, verb: '*', group: '*', resource: '*' }, grants).allowed;
}

/**
 * Returns the tenant whose limits a request counts against. All service accounts of a namespace count as one
 * tenant, because a team can create any number of them.
 */
export function tenantOf(user: User): string {
  const namespace = parseServiceAccountName(user.name)?.namespace;
  return namespace === undefined ? `user "${user.name}"` : `service accounts of namespace "${namespace}"`;
}

export function isTenant(user: User, grants: Pick<Grants, 'of'>): boolean {
  return !isSystemComponent(user) && !isClusterAdmin(user, grants);
}
