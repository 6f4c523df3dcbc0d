/**
 * Counts the tasks that match a topology spread or affinity rule in each topology domain, for example "3
 * matching tasks in zone a, 1 in zone b". The scheduler needs these counts to apply the rule to a pending
 * task. Pending tasks with identical scheduling requirements share the same counts.
 *
 * To save time, the whole cluster is counted only once. After that, the caller passes each change, such as a
 * task being placed or removed, to `DomainLedger.follow`, which adjusts the counts.
 *
 * Invariant: as long as the caller skips no change, the counts equal those of a full recount.
 */

import { DomainCounts } from './domain-counts.ts';
import type { Presence } from './snapshot/identity-counts.ts';
import type { Snapshot } from './snapshot/snapshot.ts';
import type { TaskIdentity } from './snapshot/task-identity.ts';

export interface Dimension {
  topologyKey: string;
  /**
   * A topology spread or affinity rule counts the matching tasks in each topology domain, such as a zone.
   * Returns how much one task counts: usually 1 if it matches the rule, and 0 if not. For a preferred
   * affinity rule, a matching task counts as the rule's weight. `identity` holds the task's namespace, labels
   * and affinity terms.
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
 * A performance threshold: a topology domain with at most this many nodes is treated as small.
 *
 * To save time, the scheduler groups nodes that must get the same result from a topology spread or affinity
 * rule, and evaluates the rule once per group. Nodes in large domains are grouped by domain: all nodes in
 * zone a go together. For small domains, such as single hosts, that would give nearly one group per node.
 * Their nodes are grouped by the number of matching tasks in the domain instead: all hosts that run no
 * matching task go together.
 */
const smallDomain = 8;
/**
 * The size limit of the cache that remembers which topology spread and affinity rules a task matches. Tasks
 * with the same namespace, labels and affinity terms share an entry. If a label contains the task's name,
 * every task gets its own entry, so an unlimited cache would grow forever.
 */
const maxRemembered = 100_000;

export class DomainLedger {
  readonly counts: readonly DomainCounts[];
  /**
   * The nodes that the scheduler may need to regroup, as node indexes. The caller regroups them and then
   * clears this list.
   *
   * To save work, the scheduler evaluates some nodes as one group because their topology domains have the
   * same number of matching tasks. When that number changes in a domain, the domain's nodes are added here.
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
   * Updates the task counts per topology domain for one cluster change, such as a task being added to a node
   * or removed from it. The scheduler numbers such changes consecutively and keeps them in a log. `number`
   * says which change to apply.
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
   * Returns a key for grouping the node with others that get the same result from the topology spread and
   * affinity rules. The scheduler then runs the rules once per group, not once per node.
   *
   * Each rule adds one part to the key, chosen by the size of the node's topology domain:
   * - Large domain, such as a zone: the domain's ID. Placing a task does not change the ID, so the zone's
   *   many nodes need no regrouping.
   * - Small domain, such as a single host: the number of matching tasks in the domain. For example, all hosts
   *   without a matching task share a key. Using the ID would give one group per host and save no work.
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
