/**
 * The boundary between a namespace and a deleted one of the same name. Old revisions, recorded versions, the journal,
 * measurements and logs outlive a namespace, and the name may go to another team.
 *
 * Invariant: a user whose permission comes from one namespace sees nothing from before that namespace was created or
 * after it is deleted. Every read of the past goes through this file. Users who may read the same data in all
 * namespaces are not limited.
 */
import { type KindNames, names } from '../../kinds/names.ts';
import { ApiError } from '../../meta/api-error.ts';
import { timestamp } from '../../meta/object-meta.ts';
import type { Revision, Store } from '../../store/store.ts';
import { authorize } from '../access/authorize.ts';
import type { Grants } from '../access/grants.ts';
import { allUnder } from '../objects/all-under.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import { storeKey, versionsKey } from '../objects/keys.ts';
import { nodeNameOf, type User } from '../user.ts';
import type { WatchCache } from '../watch/watch-cache.ts';
import { readVersion } from './versions.ts';

interface Sources {
  cache: WatchCache;
  store: Store;
  grants: Pick<Grants, 'of'>;
}

/** Who reads what. */
export interface NamespacedRead {
  user: User;
  kind: KindNames;
  namespace: string | undefined;
  subresource?: string | undefined;
}

/** The earliest time that the user may read about, in RFC 3339. Undefined: there is no limit. */
export async function pastBegins(sources: Sources, read: NamespacedRead): Promise<string | undefined> {
  const namespace = confinedTo(sources, read);
  if (!namespace) return undefined;
  const { creationTimestamp: created = '', uid } = namespace.parse().metadata;
  // Times are in whole seconds. A second that both namespaces existed in is hidden.
  for await (const kv of allUnder(sources.store, versionsKey(names.Namespace, namespace.key))) {
    const { before, time } = readVersion(kv);
    if (before && before.metadata.uid !== uid && time >= created) return timestamp(Date.parse(time) + 1000);
  }
  return created;
}

/**
 * The error for a read at, or a watch from, a revision before the namespace was created; otherwise undefined. It is
 * Expired, as after compaction, so that clients list again.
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
    `too old resource version: ${revision} is from before namespace ${JSON.stringify(namespace.key)} was created; read the current state instead`,
  );
}

/** Calls `end` when the namespace is deleted, so that a watch does not go on into its successor. Returns a function that cancels this. */
export function onNamespaceDeleted(sources: Sources, read: NamespacedRead, end: () => void): () => void {
  const name = confinedTo(sources, read)?.key;
  if (name === undefined) return () => {};
  return sources.cache.kind(names.Namespace).subscribe({
    onEvent: ({ type, object }) => {
      if (type === 'DELETED' && object.key === name) end();
    },
    // The hubs end every watch then.
    onReset: () => {},
  });
}

/** The Namespace whose lifetime limits the read, if any. */
function confinedTo(
  { cache, grants }: Sources,
  { user, kind: { group, plural: resource }, namespace, subresource }: NamespacedRead,
): CachedObject | undefined {
  if (namespace === undefined) return undefined;
  const asked = subresource === undefined ? { verb: 'list' } : { verb: 'get', subresource };
  // A node reads on behalf of the tasks that are in the namespace now.
  const readsAll =
    nodeNameOf(user) === undefined && authorize({ user, group, resource, ...asked }, grants).allowed;
  return readsAll ? undefined : cache.kind(names.Namespace).get(namespace);
}

/** What a request for objects reads. */
export function readOf(call: {
  user: User;
  served: { kind: KindNames };
  path: { namespace?: string; subresource?: string };
}): NamespacedRead {
  const { namespace, subresource } = call.path;
  return { user: call.user, kind: call.served.kind, namespace, subresource };
}
