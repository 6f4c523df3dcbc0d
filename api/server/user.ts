/**
 * The user identity that a request carries from authentication to audit, and the identities of Gantry's own
 * components.
 */
import { ingressProxy } from '../kinds/networking/ingress-names.ts';

export interface User {
  name: string;
  groups: readonly string[];
  /** What a token or an impersonation header says about the user besides. These fields grant no permissions. */
  uid?: string;
  extra?: Readonly<Record<string, readonly string[]>>;
  /** If set, the user may do only what both `caller` and the role `edit` in `namespace` may. */
  limit?: { namespace: string; caller: User };
}

/** The user for requests without credentials. It can read only the health and version endpoints. */
export const anonymousUser: User = { name: 'system:anonymous', groups: ['system:unauthenticated'] };

export const groupNames = {
  masters: 'system:masters',
  nodes: 'system:nodes',
  authenticated: 'system:authenticated',
  serviceAccounts: 'system:serviceaccounts',
} as const;

export const componentNames = {
  controllers: 'system:gantry-controllers',
  scheduler: 'system:gantry-scheduler',
  apiServer: 'system:gantry-apiserver',
} as const;

const nodePrefix = 'system:node:';

/**
 * Returns the node name if the user is a node agent, or undefined otherwise. Both the user name and the group
 * must identify a node.
 */
export function nodeNameOf(user: User): string | undefined {
  if (!user.groups.includes(groupNames.nodes) || !user.name.startsWith(nodePrefix)) return undefined;
  return user.name.slice(nodePrefix.length) || undefined;
}

export function isAdmin(user: User): boolean {
  return user.groups.includes(groupNames.masters);
}

/** Returns the user that a service account's tokens authenticate as. */
export function serviceAccountUser(namespace: string, name: string): User {
  return {
    name: `system:serviceaccount:${namespace}:${name}`,
    groups: [
      groupNames.serviceAccounts,
      `${groupNames.serviceAccounts}:${namespace}`,
      groupNames.authenticated,
    ],
  };
}

/**
 * Parses a user name of the form `system:serviceaccount:NAMESPACE:NAME`. Returns undefined for any other
 * name.
 */
export function parseServiceAccountName(userName: string): { namespace: string; name: string } | undefined {
  const [, namespace, name] = /^system:serviceaccount:([^:]+):([^:]+)$/.exec(userName) ?? [];
  return namespace && name ? { namespace, name } : undefined;
}

const proxyUser = serviceAccountUser(ingressProxy.namespace, ingressProxy.name).name;

/** Returns whether the user is the service account of Gantry's ingress proxy. */
export function isIngressProxy({ name }: Pick<User, 'name'>): boolean {
  return name === proxyUser;
}
