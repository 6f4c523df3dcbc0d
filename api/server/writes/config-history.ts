/**
 * Reads a ConfigMap or Secret as it was at a given revision, even if the object has since been deleted. The
 * data comes from the object history (versions.ts). If the history no longer has the requested version, the
 * earliest known version after it is used.
 */
import type { AnyKind } from '../../kinds/define-kind.ts';
import type { KeyValue, Revision, Store } from '../../store/store.ts';
import { CachedObject } from '../objects/cached-object.ts';
import { versionsKey } from '../objects/keys.ts';
import { scanPrefix } from '../objects/scan-prefix.ts';
import type { WatchCache } from '../watch/watch-cache.ts';
import { readVersion } from './versions.ts';

export interface ConfigHistoryQuery {
  kind: AnyKind;
  key: string;
  asOf: Revision;
  /** Ignore the versions of the ConfigMap or Secret that were replaced before this time (RFC 3339). */
  since?: string | undefined;
}

/**
 * Returns the ConfigMap or Secret as it was at revision `asOf`. That version may be unavailable, for example
 * because it was too large to be stored in the history. The function then returns a later version, with its
 * resourceVersion set to 0.
 */
export async function configAtRevision(
  { cache, store }: { cache: WatchCache; store: Store },
  { kind, key, asOf, since = '' }: ConfigHistoryQuery,
): Promise<CachedObject | undefined> {
  await cache.waitUntilCurrent();
  const current = cache.kind(kind).get(key);
  if (current && current.revision <= asOf) return current;
  const later: KeyValue[] = [];
  for await (const kv of scanPrefix(store, versionsKey(kind, key))) if (kv.modRevision > asOf) later.push(kv);
  let isLost = false;
  for (const kv of later.sort((left, right) => left.modRevision - right.modRevision)) {
    const { before, unreadable, time } = readVersion(kv);
    if (unreadable !== undefined) isLost = true;
    // Each history entry describes one write, and holds the object as it was before that write. Skip entries
    // without an earlier state, such as the one for the object's creation. Also skip writes that are older
    // than the caller may see (`since`), because they may belong to a deleted namespace with the same name.
    if (!before || time < since) continue;
    const then = new CachedObject(
      key,
      Number(before.metadata.resourceVersion),
      Buffer.from(JSON.stringify(before)),
    );
    return isLost ? then.atRevision(0) : then;
  }
  return isLost ? current?.atRevision(0) : current;
}
