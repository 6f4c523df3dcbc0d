/**
 * The key layout of the store:
 *
 * - `/registry/<group|core>/<plural>/[<namespace>/]<name>`: API objects.
 * - `/registry/allocations/<node>`: the tasks bound to a node.
 * - `/registry/claims/<what>`: a value that only one object may hold, such as an IP address.
 * - `/registry/disruptions/<budget>`: the most recent eviction under a disruption budget.
 * - `/registry/quotas/<namespace>`: written by every create in a namespace that has quotas, so that
 *   concurrent creates conflict.
 * - `/registry/apiservers/<address>`: the running API servers.
 * - `/registry/tokenkeys/<address>`: the keys that verify each API server's tokens.
 * - `/registry/restoring`: exists while a backup is being restored.
 * - `/versions/<group|core>/<plural>/[<namespace>/]<name>/<change>`: an object's state before a change. No
 *   cache watches these.
 * - `/journal/<time>-<id>`: a batch of entries of the journal, which is the API server's log of changes and
 *   task events.
 * - `/measurements/<step>/<thing>/<time>/<part>`: a block of the metrics history.
 */
import { Memo } from '../../../lib/memo.ts';
import { type KindNames, names } from '../../kinds/names.ts';

export const registryPrefix = '/registry/';
const claimPrefix = '/registry/claims/';
const disruptionPrefix = '/registry/disruptions/';
export const apiServerPrefix = '/registry/apiservers/';
export const restoringKey = '/registry/restoring';
/**
 * A store key that marks a one-time migration as done. The migration raises the storage limit of each
 * namespace that is too large for the default limit (see reconcilers/large-namespaces.ts).
 */
export const storageLimitsKey = '/registry/storagelimits';
export const tokenKeyPrefix = '/registry/tokenkeys/';
const allocationPrefix = '/registry/allocations/';
const quotaPrefix = '/registry/quotas/';
export const versionPrefix = '/versions/';
export const journalPrefix = '/journal/';
export const measurementPrefix = '/measurements/';
/**
 * A store key with no content. The watch caches watch only `/registry/`. A transaction that writes outside
 * that prefix writes this key too, so that the caches observe the new store revision.
 */
export const progressKey = '/registry/progress';

type StoredNames = Pick<KindNames, 'group' | 'plural' | 'viewOf'>;

/**
 * Returns the ID under which a kind's objects are stored, such as `core/nodes`. All API versions of a kind
 * share the ID, as do kinds that expose the same objects (Pod and Task).
 */
export function kindId(kind: StoredNames): string {
  let id = idsByKind.get(kind);
  if (id === undefined) {
    const { group, plural } = kind.viewOf ?? kind;
    id = distinctIds.get(`${group === '' ? 'core' : group}/${plural}`, String);
    idsByKind.set(kind, id);
  }
  return id;
}

// A write compares and looks up IDs about a hundred times, which is fast if equal IDs are the same string.
const idsByKind = new WeakMap<StoredNames, string>();
const distinctIds = new Memo<string, string>(10_000);

export function kindPrefix(kind: StoredNames): string {
  return `${registryPrefix}${kindId(kind)}/`;
}

/** The key prefixes of history and timeline records. They are numerous, and the API server rarely reads them. */
export const diskOnlyPrefixes: readonly string[] = [
  versionPrefix,
  journalPrefix,
  measurementPrefix,
  kindPrefix(names.Event),
];

/** Returns the store key of an object. `key` is `namespace/name`, or `name` for a cluster-scoped kind. */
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

/**
 * Returns the store key that reserves a unique value, such as an IP address, for one object. `claim`
 * identifies the value, for example `addresses/10.96.0.7`.
 */
export function claimKey(claim: string): string {
  return claimPrefix + claim;
}

/**
 * Returns the store key that records the most recent eviction under a disruption budget. `budget` identifies
 * the budget, for example `jobs/default/web`.
 */
export function disruptionKey(budget: string): string {
  return disruptionPrefix + budget;
}

/**
 * Returns the store key that guards a namespace's ResourceQuotas. If the namespace has quotas, every create
 * in the namespace writes this key. Concurrent creates therefore conflict, and cannot together exceed a
 * quota.
 */
export function quotaKey(namespace: string): string {
  return quotaPrefix + namespace;
}

export function tokenKeyKey(address: string): string {
  return tokenKeyPrefix + address;
}

/**
 * Returns whether several requests may write this key when they are combined into one store transaction. Only
 * two types of key allow this:
 * - The key that lists the resources allocated on a node.
 * - The key that detects concurrent writes against a namespace's ResourceQuotas.
 */
export function isSharedKey(key: string): boolean {
  return isAllocationKey(key) || key.startsWith(quotaPrefix);
}

export function isVersionKey(key: string): boolean {
  return key.startsWith(versionPrefix);
}

/**
 * Takes the store key of an entry in an object's version history. Returns the object's namespace, or '' if
 * the object is cluster-scoped.
 */
export function namespaceOfVersion(key: string): string {
  const [_group, _plural, ...rest] = key.slice(versionPrefix.length).split('/');
  return rest.length > 2 ? rest[0]! : '';
}

/**
 * Returns the prefix of the store keys that hold the previous versions of a kind's objects. If `namespace` is
 * set, the prefix covers only that namespace.
 */
export function versionsPrefix(kind: StoredNames, namespace?: string): string {
  return `${versionPrefix}${kindId(kind)}/${namespace === undefined ? '' : `${namespace}/`}`;
}

/** Returns the key prefix of the history of one object. */
export function versionsKey(kind: StoredNames, key: string): string {
  return `${versionPrefix}${kindId(kind)}/${key}/`;
}

/** Returns the key under which a running API server registers. An example of `address` is `10.0.0.1:6443`. */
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
