/** Who asks: the identity every request carries from authentication to audit, and the identities Gantry itself has. */
import { ingressProxy } from '../kinds/networking/ingress-names.ts';

export interface User {
  name: string;
  groups: readonly string[];
  /** What is only told of somebody, and grants nothing: of users that others act as. */
  uid?: string;
  extra?: Readonly<Record<string, readonly string[]>>;
}

/** What a request without credentials is. It may read health and version, nothing else. */
export const anonymousUser: User = { name: 'system:anonymous', groups: ['system:unauthenticated'] };

export const groupNames = {
  masters: 'system:masters',
  nodes: 'system:nodes',
  authenticated: 'system:authenticated',
} as const;

export const componentNames = {
  controllers: 'system:gantry-controllers',
  scheduler: 'system:gantry-scheduler',
  apiServer: 'system:gantry-apiserver',
} as const;

const nodePrefix = 'system:node:';

/** The node whose agent this is; undefined for everybody else. Both the name and the group must say so. */
export function nodeNameOf(user: User): string | undefined {
  if (!user.groups.includes(groupNames.nodes) || !user.name.startsWith(nodePrefix)) return undefined;
  return user.name.slice(nodePrefix.length) || undefined;
}

export function isAdmin(user: User): boolean {
  return user.groups.includes(groupNames.masters);
}

/** As which programs with a token of the account come. */
export function serviceAccountUser(namespace: string, name: string): User {
  return {
    name: `system:serviceaccount:${namespace}:${name}`,
    groups: ['system:serviceaccounts', `system:serviceaccounts:${namespace}`, groupNames.authenticated],
  };
}

/** Undefined for a user name that is not of the form `system:serviceaccount:NAMESPACE:NAME`. */
export function parseServiceAccountName(userName: string): { namespace: string; name: string } | undefined {
  const [, namespace, name] = /^system:serviceaccount:([^:]+):([^:]+)$/.exec(userName) ?? [];
  return namespace && name ? { namespace, name } : undefined;
}

const proxyUser = serviceAccountUser(ingressProxy.namespace, ingressProxy.name).name;

/** The program that follows Ingresses for the proxies of the way in. */
export function isIngressProxy({ name }: Pick<User, 'name'>): boolean {
  return name === proxyUser;
}
