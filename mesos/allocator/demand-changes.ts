/**
 * Assigns sequence numbers to changes that may make a framework want resources it did not want before. The
 * allocator reconsiders a node that all frameworks declined only for the frameworks affected by such a
 * change.
 */
export class DemandChanges {
  #count = 0;
  readonly #ofQueues = new Map<string, number>();
  #limits: ReadonlyMap<string, ReadonlyMap<string, number>> = new Map();

  /** The sequence number of the latest change. */
  get count(): number {
    return this.#count;
  }

  /** Records a change and returns its sequence number. */
  add(): number {
    return ++this.#count;
  }

  /** Returns the sequence number of the queue's latest change. */
  of(queue: string): number {
    return this.#ofQueues.get(queue) ?? 0;
  }

  /**
   * Sets the headroom under each queue's limit, by resource, and records a change for each queue whose
   * headroom grew.
   */
  setLimits(limits: ReadonlyMap<string, ReadonlyMap<string, number>>): void {
    for (const [queue, before] of this.#limits) {
      const now = limits.get(queue);
      if ([...before].some(([resource, room]) => (now?.get(resource) ?? Number.POSITIVE_INFINITY) > room))
        this.#ofQueues.set(queue, this.add());
    }
    this.#limits = limits;
  }
}
