/** Builds informer caches from a fixed list of objects, for testing code that reads such caches. */
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Caches } from '../../client/controller.ts';
import { ObjectCache } from '../../client/object-cache.ts';

export function plainCaches(objects: readonly object[]): Caches {
  const caches = new Map<string, ObjectCache<KubeObject>>();
  const cache = ({ kind }: { kind: string }): ObjectCache<KubeObject> => {
    const known = caches.get(kind) ?? new ObjectCache<KubeObject>();
    caches.set(kind, known);
    return known;
  };
  for (const object of objects as readonly KubeObject[]) cache(object).set(object);
  return { cache } as unknown as Caches;
}
