/**
 * Tracks demand changes. A demand change is any event after which a Mesos framework may want resources that
 * it did not want before. Each one gets a sequence number.
 *
 * After all frameworks have declined a node's resources, the allocator skips that node. If a framework's
 * demand changes later, the allocator considers the node again for that framework only.
 */
export class DemandChanges {
  #count = 0;
  readonly #ofQueues = new Map<string, number>();
  #limits: ReadonlyMap<string, ReadonlyMap<string, number>> = new Map();

  /**
   * The sequence number of the latest demand change. A demand change is any change that may make a Mesos
   * framework want resources that it did not want before.
   */
  get count(): number {
    return this.#count;
  }

  /**
   * Records a demand change, and returns the sequence number assigned to it. A demand change is any change
   * that may make a Mesos framework want more resources.
   */
  add(): number {
    return ++this.#count;
  }

  /**
   * Returns the sequence number of the latest change that may let the queue's Mesos frameworks accept more
   * resources.
   */
  of(queue: string): number {
    return this.#ofQueues.get(queue) ?? 0;
  }

  /**
   * Stores each queue's headroom: how much more of each resource the queue can use before it reaches its
   * limit. If a queue's headroom has grown, records a change for that queue, because its frameworks may now
   * accept more resources.
   */
  setLimits(limits: ReadonlyMap<string, ReadonlyMap<string, number>>): void {
    for (const [queue, before] of this.#limits) {
      const now = limits.get(queue);
      if (
        [...before].some(
          ([resource, headroom]) => (now?.get(resource) ?? Number.POSITIVE_INFINITY) > headroom,
        )
      )
        this.#ofQueues.set(queue, this.add());
    }
    this.#limits = limits;
  }
}
