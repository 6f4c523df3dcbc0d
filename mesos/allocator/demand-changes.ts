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
   * Returns a sequence number for the last time that the queue gained room under its resource limit, or 0 if
   * it never has. The numbers come from a counter that goes up whenever any framework may want more
   * resources.
   *
   * The allocator saves the counter's value when it starts to skip a node that no framework wants. A higher
   * number here means that the queue's frameworks may be able to use that node now.
   */
  of(queue: string): number {
    return this.#ofQueues.get(queue) ?? 0;
  }

  /**
   * Detects queues that have gained room under their resource limits since the previous call. The argument
   * gives, for each queue, how much more of each resource it may use. A queue's limit applies to the
   * frameworks in the Mesos role of the same name. When the queue gains room, the allocator reconsiders those
   * frameworks for nodes that it had been skipping.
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
