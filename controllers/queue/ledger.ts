/**
 * Tracks each queue's resource usage, and how much capacity is left.
 *
 * The capacity that all queues share is the sum of their guarantees, or the amount already admitted if that
 * is larger. For example, if jobs use 100 CPUs and the guarantees are lowered to a total of 80, the shared
 * capacity is still 100. Lowering or adding a guarantee therefore preempts nothing by itself. Tasks are
 * preempted only when another queue needs its guaranteed capacity.
 *
 * If no queue has a guarantee for a resource, only the queues' limits constrain that resource.
 */
import { addAmounts, type ResourceAmounts } from '../../api/meta/quantity.ts';

export interface QueueTerms {
  name: string;
  guaranteed: ResourceAmounts;
  limit: ResourceAmounts;
  weight: number;
}

export class Ledger {
  readonly #shared: ResourceAmounts = {};
  readonly #taken: ResourceAmounts = {};
  readonly #used = new Map<string, ResourceAmounts>();

  /**
   * Creates the ledger, which tracks each queue's resource usage while the controller decides which tasks to
   * admit. `had` is the total usage of all jobs before those decisions.
   */
  constructor(queues: readonly QueueTerms[], had: ResourceAmounts = {}) {
    for (const { name, guaranteed } of queues) {
      this.#used.set(name, {});
      addAmounts(this.#shared, guaranteed);
    }
    for (const [name, all] of Object.entries(this.#shared))
      this.#shared[name] = Math.max(all, had[name] ?? 0);
  }

  /** Returns a queue's current usage. The queue must be one of the queues passed to the constructor. */
  usedBy({ name }: QueueTerms): ResourceAmounts {
    return this.#used.get(name)!;
  }

  /** Adds `count` tasks with the given requests to the queue's usage. A negative count subtracts them. */
  charge(queue: QueueTerms, requests: ResourceAmounts, count: number): void {
    addAmounts(this.usedBy(queue), requests, count);
    addAmounts(this.#taken, requests, count);
  }

  /**
   * Returns how many more tasks with these requests the queue can admit. They must fit within the queue's own
   * limit, and within the capacity that all queues share.
   */
  headroom(queue: QueueTerms, requests: ResourceAmounts): number {
    return Math.min(this.headroomInLimit(queue, requests), fitting(requests, this.#shared, this.#taken));
  }

  headroomInLimit(queue: QueueTerms, requests: ResourceAmounts): number {
    return fitting(requests, queue.limit, this.usedBy(queue));
  }

  /** Returns how many more tasks with these requests fit within the queue's guaranteed capacity. */
  headroomInGuarantee(queue: QueueTerms, requests: ResourceAmounts): number {
    const own: ResourceAmounts = {};
    for (const name of Object.keys(this.#shared)) own[name] = queue.guaranteed[name] ?? 0;
    return fitting(requests, own, this.usedBy(queue));
  }

  /** Returns the names of the resources that are insufficient for `count` more tasks with these requests. */
  shortOf(queue: QueueTerms, requests: ResourceAmounts, count: number): string[] {
    return Object.keys(requests).filter(
      (name) => this.headroom(queue, { [name]: requests[name] ?? 0 }) < count,
    );
  }

  /** Returns whether the queue uses more of a resource than the amount guaranteed to it. */
  hasBorrowed(queue: QueueTerms, resource: string): boolean {
    return (this.usedBy(queue)[resource] ?? 0) > (queue.guaranteed[resource] ?? 0);
  }

  /**
   * Returns how much the queue uses beyond its guarantee, as a weighted dominant share (Dominant Resource
   * Fairness, NSDI'11). For each resource, the excess usage is taken as a fraction of the shared capacity.
   * The result is the largest fraction divided by the queue's weight. The queue with the lowest result is
   * served first.
   */
  borrowedShare(queue: QueueTerms): number {
    let share = 0;
    const used = this.usedBy(queue);
    for (const [name, all] of Object.entries(this.#shared)) {
      const borrowed = (used[name] ?? 0) - (queue.guaranteed[name] ?? 0);
      if (all > 0) share = Math.max(share, borrowed / all);
    }
    return share / queue.weight;
  }
}

/**
 * Returns how many more tasks with these requests fit, given the current usage `used` and the limit `most`.
 * Resources that `most` does not list are unlimited.
 */
function fitting(requests: ResourceAmounts, most: ResourceAmounts, used: ResourceAmounts): number {
  let count = Number.POSITIVE_INFINITY;
  for (const [name, amount] of Object.entries(requests)) {
    const all = most[name];
    if (all === undefined || amount === 0) continue;
    count = Math.min(count, Math.floor((all - (used[name] ?? 0)) / amount));
  }
  return Math.max(0, count);
}
