/** Compares the watch cache with the store, by keys and revisions. Any difference is a bug in one of the two. */
import { forEachInTurns } from '../../../lib/in-turns.ts';
import type { Revision, Store } from '../../store/store.ts';
import { parseStoreKey, registryPrefix } from '../objects/keys.ts';
import type { KindCache } from './kind-cache.ts';

interface CacheState {
  /** The caches by kind ID. */
  kinds: ReadonlyMap<string, KindCache>;
  revision: Revision;
}

const pageKeys = 5000;

export interface AuditedPage {
  /** The number of objects that differ. */
  drift: number;
  /** The key after which the next page starts, or undefined if this page was the last. */
  last: string | undefined;
}

/** Compares one page of keys. Comparing 200,000 at once would take a fifth of a core for a minute. */
export async function auditPage(
  store: Store,
  { kinds, revision }: CacheState,
  after: string | undefined,
): Promise<AuditedPage> {
  const snapshot = [...kinds].map(([id, cache]) => ({ id, objects: cache.snapshot() }));
  const options = { revision, limit: pageKeys, keysOnly: true, ...(after ? { after } : {}) };
  const { items, more } = await store.list(registryPrefix, options);
  const last = more ? items.at(-1)?.key : undefined;
  const isInPage = (key: string): boolean => key > (after ?? '') && (last === undefined || key <= last);
  const cached = new Map<string, Revision>();
  for (const { id, objects } of snapshot)
    await forEachInTurns(objects, (object) => {
      const key = `${registryPrefix}${id}/${object.key}`;
      if (isInPage(key)) cached.set(key, object.revision);
    });
  let drift = 0;
  await forEachInTurns(items, ({ key, modRevision }) => {
    if (parseStoreKey(key).type === 'object' && cached.get(key) !== modRevision) drift++;
    cached.delete(key);
  });
  return { drift: drift + cached.size, last };
}
