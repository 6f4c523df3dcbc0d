/**
 * Isolates a namespace from a deleted namespace of the same name. Old revisions, object history, the journal,
 * metrics history and logs outlive a namespace, and another team may reuse the namespace's name.
 *
 * Invariant: a user whose permission is limited to one namespace sees no data from before that namespace was
 * created or after it was deleted. Every read of historical data goes through this file. Users who have the
 * same permission cluster-wide are not restricted.
 */
import { type KindNames, names } from '../../kinds/names.ts';
import { ApiError } from '../../meta/api-error.ts';
import { timestamp } from '../../meta/object-meta.ts';
import type { Revision, Store } from '../../store/store.ts';
import { authorize } from '../access/authorize.ts';
import type { Grants } from '../access/grants.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import { storeKey, versionsKey } from '../objects/keys.ts';
import { scanPrefix } from '../objects/scan-prefix.ts';
import { nodeNameOf, type User } from '../user.ts';
import type { WatchCache } from '../watch/watch-cache.ts';
import { readVersion } from './versions.ts';

interface Sources {
  cache: WatchCache;
  store: Store;
  grants: Pick<Grants, 'of'>;
}

/** The user and target of a read request. */
export interface NamespacedRead {
  user: User;
  kind: KindNames;
  namespace: string | undefined;
  subresource?: string | undefined;
}

/**
 * Returns the earliest time (RFC 3339) for which the user may read a namespace's historical data, such as old
 * object versions. The limit hides the data of a deleted namespace that had the same name. Returns undefined
 * if there is no limit.
 */
export async function historyStartTime(sources: Sources, read: NamespacedRead): Promise<string | undefined> {
  const namespace = confinedTo(sources, read);
  if (!namespace) return undefined;
  const { creationTimestamp: created = '', uid } = namespace.parse().metadata;
  // Find the earliest time for which this namespace's history may be read. Normally that is the namespace's
  // creation time. However, timestamps have only one-second resolution, and an earlier namespace with the
  // same name may have been deleted within that same second. In that case, start one second later.
  for await (const kv of scanPrefix(sources.store, versionsKey(names.Namespace, namespace.key))) {
    const { before, time } = readVersion(kv);
    if (before && before.metadata.uid !== uid && time >= created) return timestamp(Date.parse(time) + 1000);
  }
  return created;
}

/**
 * Returns an error if a user who is limited to one namespace reads or watches from a revision before that
 * namespace was created. The error's reason is Expired, as for a compacted revision, which makes clients
 * relist.
 */
export async function formerRevisionError(
  sources: Sources,
  read: NamespacedRead,
  revision: Revision,
): Promise<ApiError | undefined> {
  const namespace = confinedTo(sources, read);
  if (!namespace || revision >= namespace.revision) return undefined;
  const { kv } = await sources.store.get(storeKey(names.Namespace, namespace.key));
  if (kv && revision >= kv.createRevision) return undefined;
  return new ApiError(
    'Expired',
    `too old resource version: ${revision} is from before namespace ${JSON.stringify(namespace.key)} was created; list again without a resourceVersion`,
  );
}

/**
 * Calls `end` when the namespace is deleted, so that a watch does not continue into a new namespace of the
 * same name. Returns a function that unsubscribes.
 */
export function onNamespaceDeleted(sources: Sources, read: NamespacedRead, end: () => void): () => void {
  const name = confinedTo(sources, read)?.key;
  if (name === undefined) return () => {};
  return sources.cache.kind(names.Namespace).subscribe({
    onEvent: ({ type, object }) => {
      if (type === 'DELETED' && object.key === name) end();
    },
    // A reset of the watch cache needs no handling here, because the API server already closes all watches on
    // a reset.
    onReset: () => {},
  });
}

/**
 * A namespace can be deleted and then recreated with the same name. A user without cluster-wide permission
 * must not read data from the deleted one. If this restriction applies to the read, returns the current
 * Namespace. Otherwise returns undefined.
 */
function confinedTo(
  { cache, grants }: Sources,
  { user, kind: { group, plural: resource }, namespace, subresource }: NamespacedRead,
): CachedObject | undefined {
  if (namespace === undefined) return undefined;
  const asked = subresource === undefined ? { verb: 'list' } : { verb: 'get', subresource };
  // Limit a node to data from the current namespace's lifetime, even if the node has cluster-wide permission.
  // A node reads only on behalf of existing tasks, so it never needs data from a deleted namespace of the
  // same name.
  const readsAll =
    nodeNameOf(user) === undefined && authorize({ user, group, resource, ...asked }, grants).allowed;
  return readsAll ? undefined : cache.kind(names.Namespace).get(namespace);
}

/** Extracts the user, kind, namespace and subresource from a read request. */
export function readOf(call: {
  user: User;
  served: { kind: KindNames };
  path: { namespace?: string; subresource?: string };
}): NamespacedRead {
  const { namespace, subresource } = call.path;
  return { user: call.user, kind: call.served.kind, namespace, subresource };
}
