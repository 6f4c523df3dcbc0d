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

/** Returns the number of objects that differ. The result is meaningless if `signal` has aborted. */
export async function countDrift(
  store: Store,
  { kinds, revision }: CacheState,
  signal: AbortSignal,
): Promise<number> {
  const snapshot = [...kinds].map(([id, cache]) => ({ id, objects: [...cache.list()] }));
  const cached = new Map<string, Revision>();
  for (const { id, objects } of snapshot)
    await forEachInTurns(objects, (object) =>
      cached.set(`${registryPrefix}${id}/${object.key}`, object.revision),
    );
  let drift = 0;
  let after: string | undefined;
  do {
    const options = { revision, limit: pageKeys, keysOnly: true, ...(after ? { after } : {}) };
    const { items, more } = await store.list(registryPrefix, options);
    await forEachInTurns(items, ({ key, modRevision }) => {
      if (parseStoreKey(key).type === 'object' && cached.get(key) !== modRevision) drift++;
      cached.delete(key);
    });
    after = more ? items.at(-1)?.key : undefined;
  } while (after !== undefined && !signal.aborted);
  return drift + cached.size;
}
