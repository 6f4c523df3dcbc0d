/**
 * Cache indexes that match selectors to labels without scanning a namespace. Both lookups return candidates,
 * which the caller must still check against the whole selector.
 */
import type { Labels, Requirement } from '../../api/meta/label-selector.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import { countBy, type ObjectReader } from '../../client/object-cache.ts';

export const labelIndex = 'labels';
export const selectorIndex = 'selector';

/** The index function of `labelIndex`. */
export function labelKeysOf({ metadata }: KubeObject): string[] {
  return keysOf(metadata.namespace, metadata.labels);
}

/**
 * Returns the `selectorIndex` keys of an object whose selector requires the labels `required`. Indexing by one
 * label is enough, because every selected object has all of them.
 */
export function selectorKeysOf({ metadata: { namespace = '' } }: KubeObject, required?: Labels): string[] {
  return [keysOf(namespace, required)[0] ?? namespace];
}

/** Returns the objects of a namespace that have the rarest of the `required` labels. Needs `labelIndex`. */
export function possiblySelected<T extends KubeObject>(
  cache: ObjectReader<T>,
  namespace: string | undefined,
  required: Labels | undefined,
): T[] {
  const [rarest] = keysOf(namespace, required).sort(
    (left, right) => countBy(cache, labelIndex, left) - countBy(cache, labelIndex, right),
  );
  return rarest === undefined ? cache.list(namespace) : cache.by(labelIndex, rarest);
}

/** Returns the objects whose selector may match `object`. Needs `selectorIndex`. */
export function possiblySelecting<T extends KubeObject>(cache: ObjectReader<T>, object: KubeObject): T[] {
  if (cache.size === 0) return [];
  const found = cache.by(selectorIndex, object.metadata.namespace ?? '');
  return found.concat(...labelKeysOf(object).map((key) => cache.by(selectorIndex, key)));
}

/** Returns the labels that every object has if it meets the requirements. */
export function requiredLabels(requirements: readonly Requirement[]): Labels {
  return Object.fromEntries(
    requirements.flatMap(({ key, operator, values = [] }) =>
      operator === 'In' && values.length === 1 ? [[key, values[0]!]] : [],
    ),
  );
}

function keysOf(namespace = '', labels: Labels = {}): string[] {
  return Object.keys(labels).map((key) => `${namespace}/${key}=${labels[key]}`);
}
