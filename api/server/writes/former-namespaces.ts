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
 * Returns a cutoff time (RFC 3339) for reads of historical data, such as past states of objects. Older data
 * must be hidden, because it may belong to a deleted namespace with the same name. Returns undefined if
 * nothing has to be hidden, for example because the user may read this resource in all namespaces.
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
 * Keeps a user from reading a deleted namespace with the same name by asking for an old resourceVersion.
 * Returns an error if the user has no cluster-wide access and `revision` is older than the namespace that
 * exists now. The error's reason is Expired, as for a compacted revision, which makes clients relist.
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
    // A reset of the watch cache needs no handling here, because the API server closes all watches on a reset.
    onReset: () => {},
  });
}

/**
 * A namespace can be deleted and recreated with the same name. Users without cluster-wide permission must not
 * see data from the deleted one. For such a user, this returns the Namespace object that exists now, and the
 * caller hides everything from before its creation. Returns undefined if the request needs no such cutoff.
 */
function confinedTo(
  { cache, grants }: Sources,
  { user, kind: { group, plural: resource }, namespace, subresource }: NamespacedRead,
): CachedObject | undefined {
  if (namespace === undefined) return undefined;
  const asked = subresource === undefined ? { verb: 'list' } : { verb: 'get', subresource };
  // If a namespace was deleted and recreated, users with cluster-wide permission may read the history of the
  // deleted one. Node agents may not, even with that permission. They read objects only for existing tasks,
  // so they never need that history.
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
