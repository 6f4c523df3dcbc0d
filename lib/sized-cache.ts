/**
 * A cache that keeps the entries that were set most recently, up to a total size.
 *
 * Invariant: the sizes of the entries add up to at most `maxSize`. The cache drops the older half at once, which
 * is cheaper than tracking the oldest entry.
 */
export class SizedCache<K, V> {
  readonly #halfSize: number;
  #newer = new Map<K, Slot<V>>();
  #older = new Map<K, Slot<V>>();
  #newerSize = 0;

  constructor(maxSize: number) {
    this.#halfSize = maxSize / 2;
  }

  get(key: K): V | undefined {
    return (this.#newer.get(key) ?? this.#older.get(key))?.value;
  }

  /** Replaces the entry for `key`. A value of more than half the total size is not kept. */
  set(key: K, value: V, size: number): void {
    this.delete(key);
    if (size > this.#halfSize) return;
    if (this.#newerSize + size > this.#halfSize) {
      this.#older = this.#newer;
      this.#newer = new Map();
      this.#newerSize = 0;
    }
    this.#newer.set(key, { value });
    this.#newerSize += size;
  }

  delete(key: K): void {
    const slot = this.#newer.get(key) ?? this.#older.get(key);
    if (slot) slot.value = undefined;
  }
}

/**
 * Holds a cached value. Emptying the slot frees the value at the next minor garbage collection. A value deleted from a
 * Map survives until a major one if the Map was resized meanwhile, because V8's old table still refers to it.
 */
interface Slot<V> {
  value: V | undefined;
}
