/**
 * The objects of a cache that a selection selects. Dashboards and scripts ask for the same few of many again and again: who was
 * selected last time is remembered, and only what has changed since is looked at. Writes pay nothing for it.
 */
import type { CachedObject } from '../objects/cached-object.ts';
import type { KindCache } from './kind-cache.ts';
import { type Selection, selects } from './selection.ts';

interface Remembered {
  /** Another version or view of the kind, or a new definition, may have other fields. */
  kind: Selection['kind'];
  /** Of the cache, when these were all. */
  changes: number;
  keys: Set<string>;
}

const mostSelections = 64;
const mostKeys = 1000;

/** By the text of the selection, the longest unused first. */
const memories = new WeakMap<KindCache, Map<string, Remembered>>();

/** In key order. The cache must not change until the last one is taken. */
export function* selected(cache: KindCache, selection: Selection): Generator<CachedObject> {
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
    if (keys.size <= mostKeys) keys.add(object.key);
    yield object;
  }
  remember(cache, selection, keys);
}

function remember(cache: KindCache, { text, kind }: Selection, keys: Set<string>): void {
  const memory = memories.get(cache) ?? new Map<string, Remembered>();
  memories.set(cache, memory);
  memory.delete(text);
  if (keys.size <= mostKeys) memory.set(text, { kind, changes: cache.changes, keys });
  if (memory.size > mostSelections) memory.delete(memory.keys().next().value!);
}
