/** A map with a maximum size. When it is full, it evicts the entry that was written longest ago. */
export class RecentMap<K, V> {
  readonly #most: number;
  /** The entries, ordered from least to most recently set. */
  readonly #values = new Map<K, V>();

  constructor(most: number) {
    this.#most = most;
  }

  get(key: K): V | undefined {
    return this.#values.get(key);
  }

  delete(key: K): void {
    this.#values.delete(key);
  }

  set(key: K, value: V): void {
    this.#values.delete(key);
    this.#values.set(key, value);
    if (this.#values.size <= this.#most) return;
    const oldest = this.#values.keys().next();
    if (!oldest.done) this.#values.delete(oldest.value);
  }
}
