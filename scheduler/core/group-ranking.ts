/**
 * Finds the best node for a task that has topology spread or affinity rules. With these rules, placing one
 * task can change the feasibility and score of every node in a topology domain, such as a zone.
 *
 * To avoid evaluating all those nodes again, nodes that the rules treat identically are stored in small
 * groups. Each group tracks its best node, and the spread and affinity plugins run once per group. A
 * scheduling decision scans the list of groups, but examines individual nodes in only a few groups. Placing a
 * task updates one group.
 *
 * Invariant: all nodes in a group have the same key (see `keyOf`), and between calls each group knows its
 * best feasible node. Each node has a rank, which breaks ties. The caller may renumber the ranks between
 * calls, as long as their order stays the same.
 */
import { infeasible, type Ranking, type ScorePenalty } from './score-tree.ts';

export interface GroupRules {
  /**
   * Returns the key by which nodes are grouped. Nodes may share a key only if `evaluate` gives them the same
   * filter result and the same score.
   */
  keyOf(slot: number): string | number;
  /**
   * Filters and scores groups of equivalent nodes. Both arrays have one entry per group: `slots` holds a
   * representative node, and `raises` holds a running score.
   *
   * An implementation adds each group's score to its entry in `raises`, or sets the entry to `closed` if the
   * group fails a filter. It must skip entries that are already `closed`, because those groups have no
   * representative node.
   */
  evaluate(slots: readonly number[], raises: number[]): void;
}

interface Group {
  key: string | number;
  slots: number[];
}

export const closed = Number.NEGATIVE_INFINITY;

const unset = -1;
/**
 * The scheduler ranks equivalent nodes in groups, and tracks the best node of each group. This is the maximum
 * group size. It is a trade-off: larger groups take longer to search for a new best node, and smaller groups
 * give each scheduling decision more groups to evaluate.
 */
const groupSize = 32;

export class GroupRanking implements Ranking {
  readonly values: Float64Array;
  readonly #rules: GroupRules;
  /**
   * The group number of each node, indexed by the node's row in the node table. It is -1 if the node has
   * never been feasible.
   */
  readonly #groupOf: Int32Array;
  /**
   * Equivalent nodes have the same key, and are stored in groups of limited size. This map holds, for each
   * key, the IDs of the groups that have room for more nodes.
   */
  readonly #open = new Map<string | number, Set<number>>();
  readonly #groups: Group[] = [];
  readonly #empty: number[] = [];
  /**
   * Nodes are ranked in groups, and these three arrays have one entry per group:
   * - `#firsts`: the group's best node, as a row of the node table, or -1 if there is none.
   * - `#tops`: the score of that node.
   * - `#raises`: the amount that is added to all of the group's scores for the task that is being scheduled.
   */
  readonly #firsts: number[] = [];
  readonly #tops: number[] = [];
  readonly #raises: number[] = [];

  constructor(capacity: number, rules: GroupRules) {
    this.values = new Float64Array(capacity).fill(infeasible);
    this.#groupOf = new Int32Array(capacity).fill(unset);
    this.#rules = rules;
  }

  set(slot: number, value: number, rank: Int32Array): void {
    // Return early only if the node in this row of the node table was infeasible and still is. An unchanged
    // score is not enough to skip the update, because the row may now hold a different node, which has a
    // different tie-breaking rank.
    if (value === infeasible && this.values[slot] === infeasible) return;
    this.values[slot] = value;
    const group = this.#groupOf[slot]!;
    if (group === unset) this.#enter(slot, rank);
    else if (this.#firsts[group] === slot && value <= this.#tops[group]!) this.#chooseAgain(group, rank);
    else this.#compare(group, slot, rank);
  }

  build(rank: Int32Array): void {
    for (let slot = 0; slot < this.values.length; slot++)
      if (this.values[slot] !== infeasible) this.#enter(slot, rank);
  }

  /**
   * Nodes are ranked in groups, and all nodes in a group have the same grouping key. If the key of the node
   * in row `slot` has changed, this method moves the node to a group with the new key.
   */
  move(slot: number, rank: Int32Array): void {
    const group = this.#groupOf[slot]!;
    if (group === unset || this.#groups[group]!.key === this.#rules.keyOf(slot)) return;
    this.#leave(slot, group, rank);
    this.#enter(slot, rank);
  }

  bestWith(handicap: ScorePenalty | undefined, rank: Int32Array): number {
    const firsts = this.#firsts;
    const tops = this.#tops;
    const raises = this.#raises;
    for (let at = 0; at < firsts.length; at++) raises[at] = firsts[at] === unset ? closed : 0;
    this.#rules.evaluate(firsts, raises);
    const start = this.#mostPromising();
    let best = unset;
    let bestValue = closed;
    const beatsBest = (slot: number, value: number): boolean =>
      value > bestValue || (value === bestValue && rank[slot]! < rank[best]!);
    for (let count = 0; count < firsts.length; count++) {
      const at = (start + count) % firsts.length;
      const raise = raises[at]!;
      if (raise === closed || !beatsBest(firsts[at]!, tops[at]! + raise)) continue;
      for (const slot of this.#groups[at]!.slots) {
        const value = this.values[slot]! + raise;
        if (this.values[slot] === infeasible || !beatsBest(slot, value)) continue;
        const lowered = value + (handicap?.(slot) ?? 0);
        if (!beatsBest(slot, lowered)) continue;
        best = slot;
        bestValue = lowered;
      }
    }
    return best;
  }

  /**
   * Nodes are ranked in groups. Returns the group that is most likely to contain the best node. A group's
   * rating is the score of its best node, plus the topology spread and affinity score that its nodes share.
   * Searching this group first lets the scheduler skip most other groups.
   */
  #mostPromising(): number {
    const tops = this.#tops;
    const raises = this.#raises;
    let most = 0;
    for (let at = 1; at < tops.length; at++)
      if (tops[at]! + raises[at]! > tops[most]! + raises[most]!) most = at;
    return most;
  }

  #enter(slot: number, rank: Int32Array): void {
    const key = this.#rules.keyOf(slot);
    const open = this.#openOf(key);
    const [group = this.#newGroup(key)] = open;
    if (this.#groups[group]!.slots.push(slot) < groupSize) open.add(group);
    else open.delete(group);
    this.#groupOf[slot] = group;
    this.#compare(group, slot, rank);
  }

  #leave(slot: number, group: number, rank: Int32Array): void {
    const { key, slots } = this.#groups[group]!;
    slots[slots.indexOf(slot)] = slots.at(-1)!;
    slots.pop();
    if (this.#firsts[group] === slot) this.#chooseAgain(group, rank);
    const open = this.#openOf(key);
    open.add(group);
    if (slots.length > 0) return;
    open.delete(group);
    this.#empty.push(group);
    if (open.size === 0) this.#open.delete(key);
  }

  #openOf(key: string | number): Set<number> {
    let open = this.#open.get(key);
    if (!open) this.#open.set(key, (open = new Set()));
    return open;
  }

  #newGroup(key: string | number): number {
    const group = this.#empty.pop() ?? this.#groups.length;
    this.#groups[group] = { key, slots: [] };
    this.#firsts[group] = unset;
    this.#tops[group] = infeasible;
    return group;
  }

  #chooseAgain(group: number, rank: Int32Array): void {
    this.#firsts[group] = unset;
    this.#tops[group] = infeasible;
    for (const slot of this.#groups[group]!.slots) this.#compare(group, slot, rank);
  }

  /**
   * Compares the node with the best node of its group so far. If the node is better, it becomes the group's
   * best node.
   */
  #compare(group: number, slot: number, rank: Int32Array): void {
    const value = this.values[slot]!;
    const top = this.#tops[group]!;
    if (value === infeasible || value < top) return;
    if (value === top && rank[slot]! > rank[this.#firsts[group]!]!) return;
    this.#firsts[group] = slot;
    this.#tops[group] = value;
  }
}
