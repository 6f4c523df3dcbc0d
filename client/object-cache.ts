/**
 * An indexed cache of the latest known state of every object of one kind. Controllers, the scheduler and node
 * agents read it instead of querying the API server.
 *
 * Cached objects are shared and must be copied before they are modified. Only the owning informer writes to
 * the cache.
 * Invariant: each index lists an object under exactly the values that its index function returns for that
 * object.
 */
import { type KubeObject, keyOf } from '../api/meta/object-meta.ts';
import { deleteFromGroup, getOrCreate } from '../lib/maps.ts';
import type { ObjectKey } from './client.ts';

/** Returns the values to index an object under. An empty list omits the object from the index. */
export type IndexFunction<T> = (object: T) => readonly string[];

/**
 * Read access to a cache. Returned arrays are snapshots, but the objects in them are shared and read-only.
 */
export interface ObjectReader<T extends KubeObject> {
  readonly size: number;
  /**
   * Returns the object with this key, given as an ObjectKey or as `namespace/name` (`name` for cluster-scoped
   * kinds).
   */
  get(key: string | ObjectKey): T | undefined;
  /** Returns all cached objects, or only the objects in `namespace`. */
  list(namespace?: string): T[];
  /** Returns the objects that have an owner reference to the UID of `owner`. */
  ownedBy(owner: { metadata: { uid?: string } }): T[];
  /**
   * Returns the objects indexed under `value` in an index created with `addIndex`. Throws RangeError for an
   * unknown index.
   */
  by(index: string, value: string): T[];
  /** Returns the number of objects that `by` would return, in constant time. A reader need not implement it. */
  count?(index: string, value: string): number;
}

export function countBy<T extends KubeObject>(reader: ObjectReader<T>, index: string, value: string): number {
  return reader.count?.(index, value) ?? reader.by(index, value).length;
}

interface Index<T> {
  valuesOf: IndexFunction<T>;
  keys: Map<string, Set<string>>;
}

const namespaceIndex = 'namespace';
const ownerIndex = 'owner';

/** Returns an index function that indexes objects by the value of a label. */
export function byLabel(label: string): IndexFunction<KubeObject> {
  return ({ metadata }) => {
    const value = metadata.labels?.[label];
    return value === undefined ? [] : [value];
  };
}

export class ObjectCache<T extends KubeObject> implements ObjectReader<T> {
  readonly #objects = new Map<string, T>();
  readonly #indexes = new Map<string, Index<T>>();

  constructor() {
    this.addIndex(namespaceIndex, ({ metadata }) => [metadata.namespace ?? '']);
    this.addIndex(ownerIndex, ({ metadata }) => metadata.ownerReferences?.map(({ uid }) => uid) ?? []);
  }

  get size(): number {
    return this.#objects.size;
  }

  get(key: string | ObjectKey): T | undefined {
    return this.#objects.get(typeof key === 'string' ? key : keyOf({ metadata: key }));
  }

  list(namespace?: string): T[] {
    return namespace === undefined ? [...this.#objects.values()] : this.by(namespaceIndex, namespace);
  }

  keys(): IterableIterator<string> {
    return this.#objects.keys();
  }

  ownedBy({ metadata }: { metadata: { uid?: string } }): T[] {
    return metadata.uid === undefined ? [] : this.by(ownerIndex, metadata.uid);
  }

  by(index: string, value: string): T[] {
    const found: T[] = [];
    const keys = this.#keysBy(index, value);
    if (keys) for (const key of keys) found.push(this.#objects.get(key)!);
    return found;
  }

  count(index: string, value: string): number {
    return this.#keysBy(index, value)?.size ?? 0;
  }

  #keysBy(index: string, value: string): Set<string> | undefined {
    const entry = this.#indexes.get(index);
    if (!entry) throw new RangeError(`no index called ${JSON.stringify(index)}`);
    return entry.keys.get(value);
  }

  /** Adds an index and populates it from the cached objects. Replaces any index with the same name. */
  addIndex(name: string, valuesOf: IndexFunction<T>): void {
    if (this.#indexes.get(name)?.valuesOf === valuesOf) return;
    const index: Index<T> = { valuesOf, keys: new Map() };
    for (const [key, object] of this.#objects) insert(index, key, valuesOf(object));
    this.#indexes.set(name, index);
  }

  /** Stores the object and returns the object that it replaced, if any. */
  set(object: T): T | undefined {
    const key = keyOf(object);
    const previous = this.#objects.get(key);
    this.#objects.set(key, object);
    for (const index of this.#indexes.values()) {
      const values = index.valuesOf(object);
      const before = previous ? index.valuesOf(previous) : [];
      if (values.length === before.length && values.every((value, at) => value === before[at])) continue;
      withdraw(index, key, before);
      insert(index, key, values);
    }
    return previous;
  }

  remove(key: string): T | undefined {
    const previous = this.#objects.get(key);
    if (!previous) return undefined;
    for (const index of this.#indexes.values()) withdraw(index, key, index.valuesOf(previous));
    this.#objects.delete(key);
    return previous;
  }
}

function insert<T>(index: Index<T>, key: string, values: readonly string[]): void {
  for (const value of values) getOrCreate(index.keys, value, () => new Set()).add(key);
}

function withdraw<T>(index: Index<T>, key: string, values: readonly string[]): void {
  for (const value of values) deleteFromGroup(index.keys, value, key);
}
