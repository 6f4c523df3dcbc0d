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
      // If a call is waiting, start it now and leave the count of free slots unchanged. If the count were
      // incremented, a new caller could take the slot ahead of the waiting call.
      const next = this.#waiting.shift();
      if (next) next();
      else this.#free++;
    }
  }
}
