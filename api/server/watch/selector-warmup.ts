/**
 * Parses the objects of a large collection for selectors, over many turns of the event loop. Matching is
 * synchronous and parses each object that it has not seen, which on a new server would block for seconds.
 */

import { forEachInTurns } from '../../../lib/in-turns.ts';
import type { AnyKind } from '../../kinds/define-kind.ts';
import type { KindCache } from './kind-cache.ts';
import type { Selection } from './selection.ts';
import { indexedKind, indexLookupOf } from './task-index.ts';
import type { WatchCache } from './watch-cache.ts';

interface Warmup {
  /** The value of the cache's change counter when the warm-up began. */
  changes: number;
  done: Promise<void>;
}

/** The most objects that a request parses synchronously. With more unparsed objects, it waits for a warm-up. */
const maxUnparsed = 2000;
/** Catch up while the cache still has the changes. It keeps only 1,000 older ones, and a full pass takes seconds. */
const maxChanges = 500;
const warmups = new WeakMap<KindCache, WeakMap<AnyKind, Warmup>>();

/** Resolves when the objects that a selection across namespaces must match are parsed. Callers share the work. */
export function warmUp(cache: KindCache, selection: Selection): Promise<void> {
  return parseAs(cache, parsedKindOf(selection));
}

/** Resolves when the tasks are parsed, so that looking up a node's tasks in the index does not block. */
export function warmUpTaskIndex(cache: WatchCache): Promise<void> {
  return parseAs(cache.kind(indexedKind), indexedKind);
}

async function parseAs(cache: KindCache, kind: AnyKind | undefined): Promise<void> {
  if (!kind || cache.size <= maxUnparsed) return;
  const byKind = warmups.get(cache) ?? new WeakMap<AnyKind, Warmup>();
  const last = byKind.get(kind);
  const changed = last && cache.keysChangedAfter(last.changes);
  if (last && changed && changed.length <= maxChanges) return last.done;
  const parse = (): Promise<void> =>
    forEachInTurns(changed ?? cache.keys, (key) => cache.get(key)?.labels(kind));
  // Ignore parse errors here. An unreadable object must fail only the requests whose selectors examine it.
  const done = Promise.resolve(last?.done)
    .then(parse)
    .catch(() => {});
  warmups.set(cache, byKind.set(kind, { changes: cache.changes, done }));
  return done;
}

function parsedKindOf(selection: Selection): AnyKind | undefined {
  if (indexLookupOf(selection)) return indexedKind;
  const { kind, namespace, labels, fields, excludes } = selection;
  const parses = excludes || labels.length > 0 || fields.some(({ field }) => !field.startsWith('metadata.'));
  return parses && namespace === undefined ? kind : undefined;
}
