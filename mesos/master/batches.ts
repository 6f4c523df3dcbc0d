/**
 * Groups work items into batches. The number of concurrent batches is limited. Items that arrive while the
 * limit is reached wait, and are then processed together in one batch.
 */

export interface BatchesOptions<Item> {
  /**
   * Does the work for a group of queued items, such as launching several tasks together. It must handle its
   * own errors: if its promise is rejected, the callers that queued the items wait forever.
   */
  run: (items: readonly Item[]) => Promise<void>;
  /**
   * How many calls to `run` may be in progress at once. Further items wait until one of those calls finishes.
   */
  inFlight: number;
  /** The maximum number of items in a batch. */
  size: number;
}

export class Batches<Item> {
  readonly #options: BatchesOptions<Item>;
  readonly #waiting: { items: readonly Item[]; done: () => void }[] = [];
  #inFlight = 0;

  constructor(options: BatchesOptions<Item>) {
    this.#options = options;
  }

  /**
   * Adds the items, and resolves when all of them have been processed. The items are processed in the same
   * batch, unless there are more of them than the maximum batch size.
   */
  async add(...items: readonly Item[]): Promise<void> {
    const { size } = this.#options;
    const parts: Promise<void>[] = [];
    for (let at = 0; at < items.length; at += size)
      parts.push(
        new Promise((done) => {
          this.#waiting.push({ items: items.slice(at, at + size), done });
        }),
      );
    // Start in a microtask, so that items added in the same tick share a batch.
    queueMicrotask(() => this.#start());
    await Promise.all(parts);
  }

  #start(): void {
    const { run, inFlight } = this.#options;
    while (this.#inFlight < inFlight && this.#waiting.length > 0) {
      const batch = this.#take();
      this.#inFlight++;
      void run(batch.flatMap(({ items }) => items)).then(() => {
        this.#inFlight--;
        for (const { done } of batch) done();
        this.#start();
      });
    }
  }

  #take() {
    let [parts, count] = [0, 0];
    while (parts < this.#waiting.length) {
      count += this.#waiting[parts]!.items.length;
      if (parts > 0 && count > this.#options.size) break;
      parts++;
    }
    return this.#waiting.splice(0, parts);
  }
}
