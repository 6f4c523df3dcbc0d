/** Work that is cheaper together: what comes while others are under way waits, and goes as one. */

export interface BatchesOptions<Item> {
  /** Never rejects. */
  run: (items: readonly Item[]) => Promise<void>;
  /** Batches under way at once. */
  inFlight: number;
  /** Items in one. */
  size: number;
}

export class Batches<Item> {
  readonly #options: BatchesOptions<Item>;
  readonly #waiting: { items: readonly Item[]; done: () => void }[] = [];
  #underWay = 0;

  constructor(options: BatchesOptions<Item>) {
    this.#options = options;
  }

  /** Resolves when all are done. They are in one batch, unless they are more than that may have. */
  async add(...items: readonly Item[]): Promise<void> {
    const { size } = this.#options;
    const parts: Promise<void>[] = [];
    for (let at = 0; at < items.length; at += size)
      parts.push(
        new Promise((done) => {
          this.#waiting.push({ items: items.slice(at, at + size), done });
        }),
      );
    // Those that are added in the same breath go together.
    queueMicrotask(() => this.#start());
    await Promise.all(parts);
  }

  #start(): void {
    const { run, inFlight } = this.#options;
    while (this.#underWay < inFlight && this.#waiting.length > 0) {
      const batch = this.#take();
      this.#underWay++;
      void run(batch.flatMap(({ items }) => items)).then(() => {
        this.#underWay--;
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
