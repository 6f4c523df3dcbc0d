/**
 * Keys of the store: `/registry/<group|core>/<plural>/[<namespace>/]<name>` for objects, and
 * `/registry/allocations/<node>` for what is bound to a node, `/registry/claims/<what>` for what one object
 * alone may have, `/registry/disruptions/<budget>` and `/registry/quotas/<namespace>` for who took from a budget or a
 * quota last, `/registry/apiservers/<address>` for the API servers that run and `/registry/tokenkeys/<address>` for how their
 * tokens are known, outside any served kind. While `/registry/restoring` is there, a backup is put back.
 * `/versions/<group|core>/<plural>/[<namespace>/]<name>/<change>` is for what an object was before a change; no cache
 * watches it. `/journal/<time>-<id>` is a bundle of what happened then, and `/measurements/<step>/<thing>/<time>/<part>` what some
 * things used and requested from then on.
 */
import type { KindNames } from '../../kinds/names.ts';

export const registryPrefix = '/registry/';
const claimPrefix = '/registry/claims/';
const disruptionPrefix = '/registry/disruptions/';
export const apiServerPrefix = '/registry/apiservers/';
export const restoringKey = '/registry/restoring';
/** Exists once an API server has enforced storage limits on this store. */
export const storageLimitsKey = '/registry/storagelimits';
export const tokenKeyPrefix = '/registry/tokenkeys/';
const allocationPrefix = '/registry/allocations/';
const quotaPrefix = '/registry/quotas/';
export const versionPrefix = '/versions/';
export const journalPrefix = '/journal/';
export const measurementPrefix = '/measurements/';
/** Means nothing: who writes it beside a key outside the registry tells the caches how far the store is. */
export const progressKey = '/registry/progress';

type StoredNames = Pick<KindNames, 'group' | 'plural' | 'viewOf'>;

/** Identifies a kind's objects in the store, whatever version or view of them is served: `core/nodes`. */
export function kindId(kind: StoredNames): string {
  const { group, plural } = kind.viewOf ?? kind;
  return `${group === '' ? 'core' : group}/${plural}`;
}

export function kindPrefix(kind: StoredNames): string {
  return `${registryPrefix}${kindId(kind)}/`;
}

/** `key` is `namespace/name`, or `name` for cluster-scoped kinds. */
export function storeKey(kind: StoredNames, key: string): string {
  return kindPrefix(kind) + key;
}

export function allocationKey(node: string): string {
  return allocationPrefix + node;
}

export function isAllocationKey(key: string): boolean {
  return key.startsWith(allocationPrefix);
}

export function isClaimKey(key: string): boolean {
  return key.startsWith(claimPrefix);
}

/** `claim` is `addresses/10.96.0.7`: what one object alone may have. */
export function claimKey(claim: string): string {
  return claimPrefix + claim;
}

/** `budget` is `jobs/default/web`. */
export function disruptionKey(budget: string): string {
  return disruptionPrefix + budget;
}

/** Written whenever something is created in a namespace that has quotas. */
export function quotaKey(namespace: string): string {
  return quotaPrefix + namespace;
}

export function tokenKeyKey(address: string): string {
  return tokenKeyPrefix + address;
}

/** Whether it is a record that each of several writers of one transaction may write. */
export function isSharedKey(key: string): boolean {
  return isAllocationKey(key) || key.startsWith(quotaPrefix);
}

export function isVersionKey(key: string): boolean {
  return key.startsWith(versionPrefix);
}

/** Of the object that a version's key belongs to; '' for a cluster-scoped one. */
export function namespaceOfVersion(key: string): string {
  const [_group, _plural, ...rest] = key.slice(versionPrefix.length).split('/');
  return rest.length > 2 ? rest[0]! : '';
}

/** Of all objects of a kind, or of those in a namespace. */
export function versionsPrefix(kind: StoredNames, namespace?: string): string {
  return `${versionPrefix}${kindId(kind)}/${namespace === undefined ? '' : `${namespace}/`}`;
}

/** Of all that is kept of the past of one object. */
export function versionsKey(kind: StoredNames, key: string): string {
  return `${versionPrefix}${kindId(kind)}/${key}/`;
}

/** `address` is `10.0.0.1:6443`. */
export function apiServerKey(address: string): string {
  return apiServerPrefix + address;
}

export type RegistryKey =
  | { type: 'object'; kindId: string; key: string }
  | { type: 'allocation'; node: string }
  | { type: 'unknown' };

export function parseStoreKey(key: string): RegistryKey {
  if (isAllocationKey(key)) return { type: 'allocation', node: key.slice(allocationPrefix.length) };
  if (key.startsWith(claimPrefix) || key.startsWith(disruptionPrefix)) return { type: 'unknown' };
  const afterGroup = key.indexOf('/', registryPrefix.length);
  const afterPlural = key.indexOf('/', afterGroup + 1);
  if (afterGroup < 0 || afterPlural < 0) return { type: 'unknown' };
  return {
    type: 'object',
    kindId: key.slice(registryPrefix.length, afterPlural),
    key: key.slice(afterPlural + 1),
  };
}
