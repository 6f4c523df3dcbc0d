/**
 * A bounded cache for the results of a pure function. Caching does not change what callers observe, so a Memo
 * is safe as a module-level variable. Results are shared between callers and must not be modified.
 *
 * Invariant: the cache holds at most `max` results. When it is full, all results are discarded. That is
 * cheaper than tracking the oldest entry.
 */
export class Memo<K, V> {
  readonly #results = new Map<K, V>();
  readonly #max: number;

  constructor(max: number) {
    this.#max = max;
  }

  get(key: K, compute: (key: K) => V): V {
    const known = this.#results.get(key);
    if (known !== undefined) return known;
    const result = compute(key);
    if (this.#results.size >= this.#max) this.#results.clear();
    this.#results.set(key, result);
    return result;
  }
}

/** Values whose JSON is longer than this are not cached, to save memory. */
const maxTextLength = 10_000;

/**
 * A bounded cache for the results of a pure function whose input is an object. Two inputs share a result if
 * they serialize to the same JSON. For example, thousands of tasks with identical specs need only one
 * computation.
 */
export class JsonMemo<V> {
  readonly #results: Memo<string, V>;

  constructor(max: number) {
    this.#results = new Memo(max);
  }

  get(value: object, compute: () => V): V {
    const text = JSON.stringify(value);
    return text.length > maxTextLength ? compute() : this.#results.get(text, compute);
  }
}
