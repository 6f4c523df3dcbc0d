/**
 * Results of a pure function for inputs that come again and again. Nobody can tell whether a result was remembered or
 * worked out anew, so a memo may belong to a module.
 *
 * Invariant: it holds at most `max` results. When it is full it starts anew, which costs less than knowing the oldest.
 * Results are shared: who gets one never changes it.
 */
export class Memo<K, V> {
  readonly #results = new Map<K, V>();
  readonly #max: number;

  constructor(max: number) {
    this.#max = max;
  }

  get(key: K, workOut: (key: K) => V): V {
    const known = this.#results.get(key);
    if (known !== undefined) return known;
    const result = workOut(key);
    if (this.#results.size >= this.#max) this.#results.clear();
    this.#results.set(key, result);
    return result;
  }
}

/** Longer ones are not worth the memory. */
const maxTextLength = 10_000;

/** The same for JSON values, which are equal when their texts are: tasks that are alike come by the thousand. */
export class JsonMemo<V> {
  readonly #results: Memo<string, V>;

  constructor(max: number) {
    this.#results = new Memo(max);
  }

  get(value: object, workOut: () => V): V {
    const text = JSON.stringify(value);
    return text.length > maxTextLength ? workOut() : this.#results.get(text, workOut);
  }
}
