/** An order in which who came first is served first. */
import { type KubeObject, keyOf } from '../api/meta/object-meta.ts';

export function byAge(left: KubeObject, right: KubeObject): number {
  const { creationTimestamp: one = '' } = left.metadata;
  const { creationTimestamp: other = '' } = right.metadata;
  if (one !== other) return one < other ? -1 : 1;
  const isOfOneNamespace = left.metadata.namespace === right.metadata.namespace;
  // Thousands are sorted for each change, and keys are texts that have to be made.
  return (isOfOneNamespace ? left.metadata.name < right.metadata.name : keyOf(left) < keyOf(right)) ? -1 : 1;
}
