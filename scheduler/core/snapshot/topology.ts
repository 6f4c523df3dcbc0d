/**
 * Groups nodes into topology domains by one label, such as the zone label. Nodes with the same value for the
 * label form a domain. The grouping is part of the scheduler's in-memory table of nodes.
 */
import type { Labels } from '../../../api/meta/label-selector.ts';

export class Topology {
  readonly key: string;
  /**
   * Maps each node to the numeric ID of its topology domain. The array is indexed by the node's row in the
   * scheduler's node table. An entry is -1 if the row is unused or the node lacks the topology label.
   */
  domainOf: Int32Array;
  /** For each topology domain, the indexes of its nodes in the scheduler's node table. */
  readonly members: number[][] = [];
  readonly #numbers = new Map<string, number>();

  constructor(key: string, capacity: number) {
    this.key = key;
    this.domainOf = new Int32Array(capacity).fill(-1);
  }

  /**
   * Assigns a node to a topology domain based on its labels. Pass undefined labels for a removed node.
   * Returns whether the node's domain changed.
   */
  set(slot: number, labels: Labels | undefined): boolean {
    const value = labels && Object.hasOwn(labels, this.key) ? labels[this.key] : undefined;
    const before = this.domainOf[slot]!;
    const domain = value === undefined ? -1 : this.#number(value);
    if (domain === before) return false;
    this.domainOf[slot] = domain;
    if (before >= 0) this.members[before] = this.members[before]!.filter((member) => member !== slot);
    if (domain >= 0) this.members[domain]!.push(slot);
    return true;
  }

  grow(): void {
    const larger = new Int32Array(this.domainOf.length * 2).fill(-1);
    larger.set(this.domainOf);
    this.domainOf = larger;
  }

  #number(value: string): number {
    let number = this.#numbers.get(value);
    if (number === undefined) {
      number = this.members.push([]) - 1;
      this.#numbers.set(value, number);
    }
    return number;
  }
}
