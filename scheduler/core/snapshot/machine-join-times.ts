/**
 * Records which nodes are autoscaled machines, and when each of these machines joined the cluster. Unlike a
 * permanent node, an autoscaled machine is removed when it is idle.
 */

export class MachineTimes {
  /**
   * The time at which each autoscaled machine joined, in milliseconds since the epoch, by its row in the node
   * table. Permanent nodes have no entry.
   */
  readonly #joinedMs = new Map<number, number>();
  readonly #onKind: () => void;

  /**
   * The callback runs when the cluster gains its first autoscaled node or loses its last one. The scheduler
   * uses it to discard cached scores, because batch tasks are scored differently in a cluster that has
   * autoscaled nodes.
   */
  constructor(onKind: () => void) {
    this.#onKind = onKind;
  }

  get count(): number {
    return this.#joinedMs.size;
  }

  joinedMs(slot: number): number | undefined {
    return this.#joinedMs.get(slot);
  }

  set(slot: number, joinedMs: number | undefined): void {
    const before = this.count;
    if (joinedMs === undefined) this.#joinedMs.delete(slot);
    else this.#joinedMs.set(slot, joinedMs);
    if ((before === 0) !== (this.count === 0)) this.#onKind();
  }
}
