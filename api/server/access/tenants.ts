/** Classifies users for the limits on requests and storage: administrator, system component, or tenant. */
import { systemNamespace } from '../../kinds/names.ts';
import { componentNames, nodeNameOf, parseServiceAccountName, type User } from '../user.ts';
import { authorize } from './authorize.ts';
import type { Grants } from './grants.ts';

const components: readonly string[] = Object.values(componentNames);

/** Node agents, the control plane, and add-ons that run under a service account of kube-system. */
export function isSystemComponent(user: User): boolean {
  return (
    components.includes(user.name) ||
    nodeNameOf(user) !== undefined ||
    parseServiceAccountName(user.name)?.namespace === systemNamespace
  );
}

/** Members of system:masters, and users whom a ClusterRoleBinding allows everything. It evaluates roles: ask last. */
export function isClusterAdmin(user: User, grants: Pick<Grants, 'of'>): boolean {
  return authorize({ user, verb: '*', group: '*', resource: '*' }, grants).allowed;
}

/** Whose share a request counts against. A team can create any number of service accounts, so they count as one. */
export function tenantOf(user: User): string {
  const namespace = parseServiceAccountName(user.name)?.namespace;
  return namespace === undefined ? `user "${user.name}"` : `service accounts of namespace "${namespace}"`;
}
