/**
 * Defines the built-in functions that Gantry and its packages use, and that Node.js 20 lacks. The build runs this module
 * before all others, because machines and controllers from earlier releases still start it there (design 0148).
 */
import { addToGroup } from './group-by.ts';

function defineIfMissing(target: object, name: string, value: unknown): void {
  if (!(name in target)) Object.defineProperty(target, name, { value, writable: true, configurable: true });
}

defineIfMissing(Map, 'groupBy', <T, K>(items: Iterable<T>, keyOf: (item: T, index: number) => K) => {
  const groups = new Map<K, T[]>();
  let index = 0;
  for (const item of items) addToGroup(groups, keyOf(item, index++), item);
  return groups;
});

// execa calls this while it loads.
defineIfMissing(Set.prototype, 'union', function <T>(this: Set<T>, other: ReadonlySet<T>) {
  return new Set([...this, ...other.keys()]);
});
