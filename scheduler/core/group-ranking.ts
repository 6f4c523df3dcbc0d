/**
 * Speeds up finding the best node for a task that has topology spread or affinity rules.
 *
 * A node's score has two parts:
 * - Scores that depend only on the node, such as resource fit. These are cached.
 * - Spread and affinity scores. These are not cached, because placing one task can change them for a whole
 *   zone.
 *
 * To make the second part cheap, nodes are kept in small groups, such as nodes of the same zone. The rules
 * run once per group. The search then skips every group that cannot beat the best node found so far.
 *
 * Invariants:
 * - The rules give the same result for all nodes of a group.
 * - Between method calls, each group knows which of its feasible nodes has the highest cached score.
 *
 * Ties go to the node with the lowest `rank`, a number that the caller supplies for each node. The caller may
 * change these numbers, but not their order.
 */
import { getOrCreate } from '../../lib/maps.ts';
import { infeasible, type Ranking, type ScorePenalty } from './score-tree.ts';

export interface GroupRules {
  /**
   * Returns the key by which nodes are grouped. Nodes may share a key only if `evaluate` gives them the same
   * filter result and the same score.
   */
  keyOf(slot: number): string | number;
  /**
   * Runs the topology spread and affinity plugins on one sample node from each group of nodes that they treat
   * alike. `slots[i]` is the index of the sample node of group i, and `raises[i]` receives the group's score.
   *
   * For each group, an implementation must do one of the following:
   * - If `raises[i]` is already negative infinity (the constant `closed`), skip the group. It has no feasible
   *   node.
   * - If the sample node fails a filter, set `raises[i]` to negative infinity.
   * - Otherwise, add the sample node's score to `raises[i]`.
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
 * The maximum number of nodes in a group. Nodes in a group get the same topology spread and affinity score,
 * but differ in other scores, so each group tracks its best node. A larger group takes longer to search for
 * that node. Smaller groups mean more groups to evaluate for each task.
 */
const groupSize = 32;

export class GroupRanking implements Ranking {
  readonly values: Float64Array;
  readonly #rules: GroupRules;
  /**
   * For each node index, the ID of the node's group. A group holds nodes that topology spread and affinity
   * rules treat alike, such as nodes in one zone. The ID is -1 until the node first passes the other filters
   * for the tasks that share this ranking.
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
   * Three arrays with one element per group of nodes. A group holds nodes that topology spread and affinity
   * rules treat alike, such as nodes in one zone.
   * - `#firsts`: the index of the group's best feasible node, or -1 if it has none.
   * - `#tops`: that node's cached score, which leaves out spread and affinity.
   * - `#raises`: the group's spread and affinity score for the task being placed.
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
    // Skip the update only if the node was infeasible and still is. An unchanged score is not enough to skip
    // it: the node index `slot` may have been reused for a different node. That node breaks ties differently,
    // which can change which node is the best in its group.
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
   * Moves the node with index `slot` to another group if it no longer belongs in its current one. Topology
   * spread and affinity rules run only once per group, so they must treat all of its nodes alike. For
   * example, a node leaves a group of hosts that run no matching task when it gets such a task.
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
   * Picks the group of nodes to search first. Finding a high-scoring node early lets the search skip most
   * other groups.
   *
   * A group holds nodes that share a topology spread and affinity score. The pick is the group in which that
   * score, plus the highest cached score of any member, is largest. It is only a guess, because job-specific
   * penalties on single nodes are applied later.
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
    return getOrCreate(this.#open, key, () => new Set());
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
