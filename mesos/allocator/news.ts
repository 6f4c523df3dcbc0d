/** Which frameworks may want what nobody wanted before: only they are asked again about nodes that all have refused. */
export class News {
  #count = 0;
  readonly #ofQueues = new Map<string, number>();
  #limits: ReadonlyMap<string, ReadonlyMap<string, number>> = new Map();

  /** Grows with each piece of news. */
  get count(): number {
    return this.#count;
  }

  /** The number of a new one. */
  add(): number {
    return ++this.#count;
  }

  /** The number of the last one about the queue. */
  of(queue: string): number {
    return this.#ofQueues.get(queue) ?? 0;
  }

  /** What the limits of queues leave, by resource. */
  setLimits(limits: ReadonlyMap<string, ReadonlyMap<string, number>>): void {
    for (const [queue, before] of this.#limits) {
      const now = limits.get(queue);
      if ([...before].some(([resource, room]) => (now?.get(resource) ?? Number.POSITIVE_INFINITY) > room))
        this.#ofQueues.set(queue, this.add());
    }
    this.#limits = limits;
  }
}
