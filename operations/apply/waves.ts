/**
 * Many objects in waves: those of one wave can be written at once, as no answer depends on another of them. Objects that
 * others are checked against (namespaces, definitions, classes, roles, accounts) are written before what follows them.
 */

import type { ObjectKey } from '../../client/client.ts';
import type { ApiResource } from '../objects/discovery.ts';

export interface Placed {
  resource: Pick<ApiResource, 'group' | 'kind' | 'namespaced'>;
  key: ObjectKey;
}

/** The items in their order. */
export function wavesOf<T>(items: readonly T[], placeOf: (item: T) => Placed): T[][] {
  const waves: T[][] = [];
  const seen = new Set<string>();
  let last: Placed['resource'] | undefined;
  for (const item of items) {
    const { resource, key } = placeOf(item);
    const id = [resource.group, resource.kind, key.namespace, key.name].join('/');
    const begins =
      !last || seen.has(id) || (!isSame(last, resource) && (isFoundation(last) || isFoundation(resource)));
    if (begins) {
      waves.push([]);
      seen.clear();
    }
    waves.at(-1)!.push(item);
    seen.add(id);
    last = resource;
  }
  return waves;
}

function isSame(left: Placed['resource'], right: Placed['resource']): boolean {
  return left.kind === right.kind && left.group === right.group;
}

function isFoundation({ kind, namespaced }: Placed['resource']): boolean {
  return !namespaced || kind === 'ServiceAccount' || kind === 'Role';
}
