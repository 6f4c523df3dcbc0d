/** A semaphore that limits the number of concurrent calls. Further calls wait in FIFO order. */
export class InFlightLimit {
  #free: number;
  readonly #waiting: (() => void)[] = [];

  constructor(most: number) {
    this.#free = most;
  }

  async run<T>(call: () => Promise<T>): Promise<T> {
    if (this.#free > 0) this.#free--;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      return await call();
    } finally {
      // Hand this call's slot directly to the next waiting call, if there is one. If the slot were marked
      // free first, a new caller could take it ahead of the waiting call.
      const next = this.#waiting.shift();
      if (next) next();
      else this.#free++;
    }
  }
}
