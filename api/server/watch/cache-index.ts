/** Finds cached objects by a value, without a scan. An index catches up when it is read, and adds no cost to writes. */
import { deleteFromGroup, getOrCreate } from '../../../lib/maps.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import type { KindCache } from './kind-cache.ts';

/** A single value needs no list, which saves memory in the indexes of tasks. */
type Values = string | readonly string[] | undefined;

const listOf = (values: Values = []): readonly string[] => (typeof values === 'string' ? [values] : values);

interface Entries {
  /** The value of the cache's change counter that the entries reflect. */
  changes: number;
  /** The keys of objects, across all namespaces. */
  keysByValue: Map<string, Set<string>>;
  valueByKey: Map<string, Values>;
}

/** Returns the objects whose indexed values include `value`, in key order. */
export type Index = (cache: KindCache, value: string) => CachedObject[];

/** Creates an index of the values that `read` returns. Objects without a value are left out. */
export function indexBy(read: (object: CachedObject) => Values): Index {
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

function setValue({ keysByValue, valueByKey }: Entries, key: string, values: Values): void {
  const before = valueByKey.get(key);
  if (before === values) return;
  for (const value of listOf(before)) deleteFromGroup(keysByValue, value, key);
  if (values === undefined) valueByKey.delete(key);
  else valueByKey.set(key, values);
  for (const value of listOf(values)) getOrCreate(keysByValue, value, () => new Set()).add(key);
}
