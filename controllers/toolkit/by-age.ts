/**
 * Compares objects by creation time, oldest first, for first-come, first-served ordering. Ties are broken by
 * namespace and name.
 */
import { type KubeObject, keyOf } from '../../api/meta/object-meta.ts';

export function byAge(left: KubeObject, right: KubeObject): number {
  const { creationTimestamp: one = '' } = left.metadata;
  const { creationTimestamp: other = '' } = right.metadata;
  if (one !== other) return one < other ? -1 : 1;
  const isOfOneNamespace = left.metadata.namespace === right.metadata.namespace;
  // Within one namespace, compare the names directly instead of building `namespace/name` strings. This
  // matters because thousands of objects are sorted on every change.
  return (isOfOneNamespace ? left.metadata.name < right.metadata.name : keyOf(left) < keyOf(right)) ? -1 : 1;
}
