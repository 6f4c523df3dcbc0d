/** Runs the calls that have the same key one at a time, in FIFO order. Calls with different keys run concurrently. */
export class KeyedQueue {
  /** The most recently queued call of each key that has calls in progress. */
  readonly #last = new Map<string, Promise<unknown>>();

  /** Runs `call` once the key's earlier calls have ended, whether or not they succeeded. */
  async run<T>(key: string, call: () => Promise<T>): Promise<T> {
    const result = this.#last.get(key)?.then(call, call) ?? call();
    this.#last.set(key, result);
    try {
      return await result;
    } finally {
      if (this.#last.get(key) === result) this.#last.delete(key);
    }
  }
}
