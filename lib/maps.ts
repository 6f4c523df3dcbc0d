/** Functions for maps, and for objects that are used as maps. */

/** Returns the value of a key in a Map or a WeakMap. A key without a value first gets the result of `create`. */
export function getOrCreate<K, V>(
  map: { get(key: K): V | undefined; set(key: K, value: V): unknown },
  key: NoInfer<K>,
  create: () => NoInfer<V>,
): V {
  let value = map.get(key);
  if (value === undefined) map.set(key, (value = create()));
  return value;
}

/** Deletes a member from the set or map that has the key, and deletes the key once it has no members. */
export function deleteFromGroup<K, M>(groups: Map<K, Set<M> | Map<M, unknown>>, key: K, member: M): void {
  const group = groups.get(key);
  group?.delete(member);
  if (group?.size === 0) groups.delete(key);
}

export function mapValues<V, W>(
  object: Readonly<Record<string, V>>,
  change: (value: V, key: string) => W,
): Record<string, W> {
  return Object.fromEntries(Object.entries(object).map(([key, value]) => [key, change(value, key)]));
}
