/**
 * Lists the cached objects that match a selector. Dashboards and scripts repeat the same queries, so the last
 * result is remembered and only objects that changed since then are checked. This adds no cost to writes.
 */
import type { CachedObject } from '../objects/cached-object.ts';
import type { KindCache } from './kind-cache.ts';
import { type Selection, selects } from './selection.ts';
import { indexLookupOf } from './task-index.ts';

interface Remembered {
  /**
   * The kind for which this selector result was computed. The result is valid only for this exact kind
   * definition, because another definition may have different selectable fields. For example, the result
   * cannot be reused for another API version or after a CRD update. A result for Tasks cannot be reused for
   * Pods.
   */
  kind: Selection['kind'];
  /**
   * The value of the watch cache's change counter when this selector result was computed. The next request
   * with the same selector rechecks only the objects that have changed since then.
   */
  changes: number;
  keys: Set<string>;
}

const maxSelections = 64;
const maxKeys = 1000;

/**
 * For each kind's watch cache, remembers which objects matched recently used selectors. The inner map is
 * keyed by the selector's text, with the least recently used selector first.
 */
const memories = new WeakMap<KindCache, Map<string, Remembered>>();

/** Yields the matching objects in key order. The cache must not change during the iteration. */
export function* selected(cache: KindCache, selection: Selection): Generator<CachedObject> {
  const few = indexLookupOf(selection)?.(cache) ?? named(cache, selection);
  if (few) {
    yield* few.filter((object) => selects(selection, object));
    return;
  }
  const known = memories.get(cache)?.get(selection.text);
  const changed = known?.kind === selection.kind ? cache.keysChangedAfter(known.changes) : undefined;
  if (known && changed) {
    const keys = known.keys;
    for (const key of changed) {
      const object = cache.get(key);
      if (object && selects(selection, object)) keys.add(key);
      else keys.delete(key);
    }
    remember(cache, selection, keys);
    for (const key of [...keys].sort()) yield cache.get(key)!;
    return;
  }
  const keys = new Set<string>();
  for (const object of cache.list({ namespace: selection.namespace })) {
    if (!selects(selection, object)) continue;
    if (keys.size <= maxKeys) keys.add(object.key);
    yield object;
  }
  remember(cache, selection, keys);
}

/** If the selection names one object, returns that object or none. */
function named(cache: KindCache, { kind, namespace, fields }: Selection): CachedObject[] | undefined {
  const name = fields.find(({ field, equal }) => equal && field === 'metadata.name')?.value;
  if (name === undefined || (kind.namespaced && namespace === undefined)) return undefined;
  const object = cache.get(namespace === undefined ? name : `${namespace}/${name}`);
  return object ? [object] : [];
}

function remember(cache: KindCache, { text, kind }: Selection, keys: Set<string>): void {
  const memory = memories.get(cache) ?? new Map<string, Remembered>();
  memories.set(cache, memory);
  memory.delete(text);
  if (keys.size <= maxKeys) memory.set(text, { kind, changes: cache.changes, keys });
  if (memory.size > maxSelections) memory.delete(memory.keys().next().value!);
}
