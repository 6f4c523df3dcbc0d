/**
 * Sums task counts or weights for each domain of one topology, for example for each zone. The sums are
 * updated incrementally, one node at a time. The caller decides which nodes are eligible. Other nodes
 * contribute nothing, and a domain without an eligible node is ignored.
 *
 * Invariant: a domain's sum is the total of the amounts passed to `add` for its eligible nodes. `least` is
 * the lowest sum of any domain.
 */
import type { Topology } from './snapshot/topology.ts';

export class DomainCounts {
  readonly topology: Topology;
  /**
   * For each topology domain (such as a zone), the number of tasks there that match one topology spread or
   * affinity rule. For a preferred affinity rule, each task counts as the rule's weight instead of 1. Indexed
   * by domain number.
   */
  readonly sums: Float64Array;
  /**
   * The number of tasks that match the rule in all topology domains together, weighted if the rule is a
   * preferred affinity rule. Pod affinity uses it to detect that no matching task exists anywhere.
   */
  total = 0;
  /**
   * The number of topology domains that have at least one eligible node. The caller decides which nodes are
   * eligible to be counted.
   */
  domains = 0;
  readonly #amounts: Float64Array;
  readonly #counts: Uint8Array;
  /** The number of eligible nodes in each domain. */
  readonly #nodes: Int32Array;
  /**
   * A histogram of the number of matching tasks per topology domain. For example, if three zones have 2, 2
   * and 5 tasks, it maps 2 to 2 and 5 to 1. Topology spread needs the lowest count of any domain, and the
   * histogram gives it without a scan of all domains.
   */
  readonly #levels = new Map<number, number>();
  #least = Number.POSITIVE_INFINITY;

  constructor(topology: Topology) {
    const slots = topology.domainOf.length;
    this.topology = topology;
    this.sums = new Float64Array(topology.members.length);
    this.#nodes = new Int32Array(topology.members.length);
    this.#amounts = new Float64Array(slots);
    this.#counts = new Uint8Array(slots);
  }

  /**
   * Returns the lowest total of any topology domain, or infinity if there are no domains. A domain's total is
   * the sum of the task counts or weights of its nodes.
   */
  get least(): number {
    return this.#least;
  }

  /**
   * Returns the sum of the counts in the topology domain that contains the node. Returns undefined if the
   * node is in no domain.
   */
  sumAt(slot: number): number | undefined {
    const domain = this.topology.domainOf[slot]!;
    return domain < 0 ? undefined : this.sums[domain]!;
  }

  /**
   * Records that tasks matching a topology spread or affinity rule were added to a node, or removed if
   * `amount` is negative. Each task counts as 1, or as the rule's weight for a preferred affinity rule.
   *
   * Returns true if the total for the node's topology domain changed, so that results cached for that domain
   * may be outdated. The total does not change if the rule excludes this node from counting.
   */
  add(slot: number, amount: number): boolean {
    this.#amounts[slot]! += amount;
    if (amount === 0 || this.#counts[slot] === 0) return false;
    this.#shift(this.topology.domainOf[slot]!, amount);
    return true;
  }

  /**
   * Sets whether the node is eligible. Only eligible nodes contribute to the count of their topology domain.
   * Returns whether the node's eligibility changed.
   */
  setCounting(slot: number, counting: boolean): boolean {
    const domain = this.topology.domainOf[slot]!;
    const isCounting = counting && domain >= 0;
    if (isCounting === (this.#counts[slot] === 1)) return false;
    this.#counts[slot] = Number(isCounting);
    if (isCounting) {
      if (this.#nodes[domain]!++ === 0) this.#enter(this.sums[domain]!);
      this.#shift(domain, this.#amounts[slot]!);
    } else {
      this.#shift(domain, -this.#amounts[slot]!);
      if (--this.#nodes[domain]! === 0) this.#leave(this.sums[domain]!);
    }
    return true;
  }

  #shift(domain: number, amount: number): void {
    const before = this.sums[domain]!;
    this.sums[domain] = before + amount;
    this.total += amount;
    if (amount === 0) return;
    this.#enter(before + amount);
    this.#leave(before);
  }

  #enter(level: number): void {
    this.#levels.set(level, (this.#levels.get(level) ?? 0) + 1);
    this.domains++;
    if (level < this.#least) this.#least = level;
  }

  #leave(level: number): void {
    this.domains--;
    const left = this.#levels.get(level)! - 1;
    if (left > 0) {
      this.#levels.set(level, left);
      return;
    }
    this.#levels.delete(level);
    if (level !== this.#least) return;
    this.#least = Number.POSITIVE_INFINITY;
    for (const other of this.#levels.keys()) if (other < this.#least) this.#least = other;
  }
}
