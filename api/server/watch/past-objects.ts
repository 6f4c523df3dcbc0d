/**
 * Lists the objects of a kind as they were at a recent revision, by undoing the events since then. Later pages of
 * a list need this. Reading them from etcd takes quadratic time, because etcd counts all remaining keys for each.
 */
import type { Revision } from '../../store/store.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import type { KindCache } from './kind-cache.ts';

/**
 * Like `KindCache.list`, at a revision that the cache has reached. Returns undefined if the cache no longer has
 * all later events. The cache must not change during the iteration.
 */
export function pastObjects(
  cache: KindCache,
  revision: Revision,
  range: { namespace: string | undefined; after: string },
): Iterable<CachedObject> | undefined {
  const events = cache.eventsAfter(revision);
  if (!events) return undefined;
  const prefix = range.namespace === undefined ? '' : `${range.namespace}/`;
  const replaced: CachedObject[] = [];
  for (const { revision: changedAt, previous } of events) {
    if (changedAt <= revision || !previous || previous.revision > revision) continue;
    if (previous.key > range.after && previous.key.startsWith(prefix)) replaced.push(previous);
  }
  replaced.sort((left, right) => (left.key < right.key ? -1 : 1));
  return merged(cache.list(range), replaced, revision);
}

function* merged(
  current: Iterable<CachedObject>,
  replaced: readonly CachedObject[],
  revision: Revision,
): Generator<CachedObject> {
  let next = 0;
  for (const object of current) {
    while (next < replaced.length && replaced[next]!.key < object.key) yield replaced[next++]!;
    if (object.revision <= revision) yield object;
  }
  yield* replaced.slice(next);
}
