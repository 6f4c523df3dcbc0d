/** A map with a maximum size. When it is full, it evicts the entries that were written longest ago. */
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
    // Evict several entries at once, because finding the oldest one means skipping all recently deleted ones.
    const kept = this.#most - Math.floor(this.#most / 64);
    for (const oldest of this.#values.keys()) {
      this.#values.delete(oldest);
      if (this.#values.size <= kept) return;
    }
  }
}
