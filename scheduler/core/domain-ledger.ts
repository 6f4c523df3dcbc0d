/**
 * Counts tasks per topology domain, as needed to evaluate topology spread and affinity rules for one class of
 * equivalent tasks. Each rule has its own DomainCounts. The counts are computed once from the scheduler's
 * table of nodes. After that, they are updated from the table's log of changes.
 *
 * Invariant: the counts equal a full recount, provided that `follow` has been called for every change.
 */

import { DomainCounts } from './domain-counts.ts';
import type { Presence } from './snapshot/identity-counts.ts';
import type { Snapshot } from './snapshot/snapshot.ts';
import type { TaskIdentity } from './snapshot/task-identity.ts';

export interface Dimension {
  topologyKey: string;
  /**
   * Returns how much one task adds to the count of its topology domain. `identity` holds the task's
   * namespace, labels and affinity terms.
   */
  amountOf(identity: TaskIdentity): number;
  /** Whether terminating tasks are counted. */
  countsEnding: boolean;
  /**
   * Reports whether the tasks on this node are included in the topology domain counts. The result must depend
   * only on the node's own attributes. If this function is unset, all nodes are included.
   */
  counts?(slot: number): boolean;
}

/**
 * The maximum number of nodes in a small topology domain. The scheduler caches scores per group of equivalent
 * nodes. Small domains share a group if they have equal task counts. Each larger domain has a group of its
 * own.
 */
const smallDomain = 8;
/**
 * The ledger caches how much a task adds to each topology domain count. This is the maximum number of cache
 * entries. The cache key is the task's namespace, labels and affinity terms. If labels contain task names,
 * every task has its own key, so an unlimited cache would grow forever.
 */
const maxRemembered = 100_000;

export class DomainLedger {
  readonly counts: readonly DomainCounts[];
  /**
   * The nodes whose grouping key (see `partOf`) may have changed. The scheduler caches scores per group of
   * nodes, so these nodes may have to move to another group. Each entry is a row number in the node table.
   * The caller clears the list.
   */
  readonly moved: number[] = [];
  readonly #snapshot: Snapshot;
  readonly #dimensions: readonly Dimension[];
  readonly #amounts = new Map<TaskIdentity, readonly number[] | undefined>();

  constructor(snapshot: Snapshot, dimensions: readonly Dimension[]) {
    this.#snapshot = snapshot;
    this.#dimensions = dimensions;
    this.counts = dimensions.map(({ topologyKey }) => new DomainCounts(snapshot.topology(topologyKey)));
    this.#read();
  }

  #read(): void {
    const snapshot = this.#snapshot;
    for (const { identity, places } of snapshot.tasksByIdentity()) {
      if (!this.#amountsOf(identity)) continue;
      for (const [slot, presence] of places) this.add(slot, identity, presence);
    }
    for (let slot = 0; slot < snapshot.size; slot++) this.rereadFacts(slot);
    this.moved.length = 0;
  }

  /**
   * Applies one entry of the node table's change log to the task counts per topology domain. `number` is the
   * entry's sequence number.
   */
  follow(number: number): void {
    const change = this.#snapshot.taskChange(number);
    if (change) this.add(this.#snapshot.changedSlot(number), change.identity, change);
  }

  rereadFacts(slot: number): void {
    const isThere = this.#snapshot.present[slot] === 1;
    for (const [at, { counts: counting }] of this.#dimensions.entries()) {
      const counts = this.counts[at]!;
      if (counts.setCounting(slot, isThere && (counting?.(slot) ?? true))) this.#noteMoved(counts, slot);
    }
  }

  /**
   * Returns a key that groups nodes that are equivalent for topology spread and affinity rules. For example,
   * with a rule on zones, all nodes in one zone get the same key. Nodes in two different zones also get the
   * same key if the zones have equal task counts and at most `smallDomain` nodes each.
   */
  partOf(slot: number): string {
    let part = '';
    for (const { topology, sums } of this.counts) {
      const domain = topology.domainOf[slot]!;
      if (domain < 0) part += '-,';
      else if (topology.members[domain]!.length > smallDomain) part += `d${domain},`;
      else part += `${sums[domain]},`;
    }
    return part;
  }

  /**
   * Adds `count` tasks to the node's task counts for topology spread and affinity rules. A negative `count`
   * removes tasks. All of the tasks have the same `identity`, which means the same namespace, labels and
   * affinity terms.
   */
  add(slot: number, identity: TaskIdentity, { count, ending }: Presence): void {
    const amounts = this.#amountsOf(identity);
    if (!amounts) return;
    for (let at = 0; at < amounts.length; at++) {
      const tasks = this.#dimensions[at]!.countsEnding ? count : count - ending;
      const counts = this.counts[at]!;
      if (counts.add(slot, amounts[at]! * tasks)) this.#noteMoved(counts, slot);
    }
  }

  #noteMoved({ topology }: DomainCounts, slot: number): void {
    const members = topology.members[topology.domainOf[slot]!];
    if (members && members.length <= smallDomain) this.moved.push(...members);
  }

  /**
   * Each topology spread or affinity rule keeps a count of the tasks that match it. Returns, for each rule,
   * how much the given task adds to that count. Returns undefined if the task adds nothing to any count.
   */
  #amountsOf(identity: TaskIdentity): readonly number[] | undefined {
    const known = this.#amounts.get(identity);
    if (known !== undefined || this.#amounts.has(identity)) return known;
    if (this.#amounts.size >= maxRemembered) this.#amounts.clear();
    const amounts = this.#dimensions.map(({ amountOf }) => amountOf(identity));
    const relevantAmounts = amounts.some((amount) => amount !== 0) ? amounts : undefined;
    this.#amounts.set(identity, relevantAmounts);
    return relevantAmounts;
  }
}
