/** Finds cached objects by a value, without a scan. An index catches up when it is read, and adds no cost to writes. */
import type { CachedObject } from '../objects/cached-object.ts';
import type { KindCache } from './kind-cache.ts';

interface Entries {
  /** The value of the cache's change counter that the entries reflect. */
  changes: number;
  /** The keys of objects, across all namespaces. */
  keysByValue: Map<string, Set<string>>;
  valueByKey: Map<string, string>;
}

/** Returns the objects whose indexed value is `value`, in key order. */
export type Index = (cache: KindCache, value: string) => CachedObject[];

/** Creates an index of the value that `read` returns. Objects without a value are left out. */
export function indexBy(read: (object: CachedObject) => string | undefined): Index {
  const byCache = new WeakMap<KindCache, Entries>();
  return (cache, value) => {
    const known = byCache.get(cache);
    const changed = known && cache.keysChangedAfter(known.changes);
    const entries: Entries =
      known && changed ? known : { changes: 0, keysByValue: new Map(), valueByKey: new Map() };
    for (const key of changed ?? cache.keys) {
      const object = cache.get(key);
      setValue(entries, key, object && read(object));
    }
    entries.changes = cache.changes;
    byCache.set(cache, entries);
    return [...(entries.keysByValue.get(value) ?? [])].sort().map((key) => cache.get(key)!);
  };
}

function setValue({ keysByValue, valueByKey }: Entries, key: string, value: string | undefined): void {
  const before = valueByKey.get(key);
  if (before === value) return;
  if (before !== undefined) {
    const keys = keysByValue.get(before)!;
    keys.delete(key);
    if (keys.size === 0) keysByValue.delete(before);
    valueByKey.delete(key);
  }
  if (value === undefined) return;
  valueByKey.set(key, value);
  keysByValue.set(value, (keysByValue.get(value) ?? new Set<string>()).add(key));
}
