/**
 * A tournament tree that tracks the cluster node with the highest score. A cluster node is identified by its
 * slot, which is its row in the node table. Each cluster node also has a rank, which breaks ties.
 *
 * Updating a score repeats only the comparisons whose outcome can change. Each leaf of the tree covers a
 * group of adjacent slots, so most updates touch only one group's memory.
 *
 * Invariant: after `set` or `build`, each leaf holds the best slot of its group. Each inner vertex holds the
 * better of its two children. The caller may renumber the ranks between calls. If that changes a slot's
 * relative order, the caller must call `set` for the slot.
 */

/** The score of a node that cannot be chosen. All other scores are at least 0. */
export const infeasible = -1;
const noSlot = -1;
const groupBits = 4;

/**
 * Returns 0, or a negative amount that makes a node less attractive for the task being placed. The amount is
 * added to the node's score during one search, and is not stored. `slot` is the node's row in the node table.
 */
export type ScorePenalty = (slot: number) => number;

/** A data structure that finds the node with the highest score. */
export interface Ranking {
  /**
   * Each node's score, indexed by the node's row in the node table. Callers may write to this array until
   * they call `build`. After that, they must change scores through `set`.
   */
  readonly values: Float64Array;
  set(slot: number, value: number, rank: Int32Array): void;
  build(rank: Int32Array): void;
  /**
   * Finds the node with the highest score, after adding the penalty `handicap(slot)` to each node's score. A
   * penalty is zero or negative. Returns the node's row in the scheduler's table of nodes, or -1 if no node
   * is feasible.
   */
  bestWith(handicap: ScorePenalty | undefined, rank: Int32Array): number;
}

export class ScoreTree implements Ranking {
  readonly values: Float64Array;
  /**
   * A tournament tree, stored as an array, that finds the node with the highest score. Each entry holds the
   * winner of its subtree, as a row number in the scheduler's node table. The children of entry n are entries
   * 2n and 2n+1. The leaves start at index `#groups`.
   */
  readonly #winners: Int32Array;
  readonly #groups: number;

  constructor(capacity: number) {
    let groups = 2;
    while (groups << groupBits < capacity) groups *= 2;
    this.#groups = groups;
    this.values = new Float64Array(groups << groupBits).fill(infeasible);
    this.#winners = new Int32Array(2 * groups).fill(noSlot);
  }

  set(slot: number, value: number, rank: Int32Array): void {
    const { values } = this;
    const winners = this.#winners;
    let at = (slot >> groupBits) + this.#groups;
    const before = winners[at]!;
    values[slot] = value;
    if (before === slot) winners[at] = this.#bestOfGroup(at - this.#groups, rank);
    else if (value !== infeasible && this.#better(before, slot, rank) === slot) winners[at] = slot;
    else return;
    for (at >>= 1; at >= 1; at >>= 1) {
      const previous = winners[at]!;
      const winner = this.#better(winners[2 * at]!, winners[2 * at + 1]!, rank);
      winners[at] = winner;
      if (winner === previous && winner !== slot) return;
    }
  }

  /** Builds the whole tree from the node scores in `values`. */
  build(rank: Int32Array): void {
    const winners = this.#winners;
    for (let group = 0; group < this.#groups; group++)
      winners[this.#groups + group] = this.#bestOfGroup(group, rank);
    for (let at = this.#groups - 1; at >= 1; at--)
      winners[at] = this.#better(winners[2 * at]!, winners[2 * at + 1]!, rank);
  }

  /**
   * Returns the node table row of the best node. The caller can pass per-node penalties, which lower the
   * nodes' scores for this search only. The search is branch-and-bound, starting at the root of the tree.
   */
  bestWith(handicap: ScorePenalty | undefined, rank: Int32Array): number {
    const { values } = this;
    const winners = this.#winners;
    if (!handicap) return winners[1]!;
    const groups = this.#groups;
    let best = noSlot;
    let bestValue = infeasible;
    const beatsBest = (slot: number, value: number): boolean =>
      value > bestValue || (value === bestValue && rank[slot]! < rank[best]!);
    const consider = (slot: number): void => {
      if (values[slot] === infeasible) return;
      const value = values[slot]! + handicap(slot);
      if (best !== noSlot && !beatsBest(slot, value)) return;
      best = slot;
      bestValue = value;
    };
    const search = (at: number): void => {
      const winner = winners[at]!;
      if (winner === noSlot || (best !== noSlot && !beatsBest(winner, values[winner]!))) return;
      if (handicap(winner) === 0) {
        consider(winner);
      } else if (at < groups) {
        // The highest-scoring cluster node in this subtree has a score penalty for the current task, so
        // another cluster node may beat it. Search both children. Start with the child that does not contain
        // the penalized node, because a good score there may let the search skip parts of the other child.
        const side = winners[2 * at] === winner ? 1 : 0;
        search(2 * at + side);
        search(2 * at + 1 - side);
      } else {
        const first = (at - groups) << groupBits;
        for (let slot = first; slot < first + (1 << groupBits); slot++) consider(slot);
      }
    };
    search(1);
    return best;
  }

  #bestOfGroup(group: number, rank: Int32Array): number {
    const { values } = this;
    const first = group << groupBits;
    let best = noSlot;
    let bestValue = infeasible;
    for (let slot = first; slot < first + (1 << groupBits); slot++) {
      const value = values[slot]!;
      if (value < bestValue || value === infeasible) continue;
      if (value === bestValue && rank[slot]! > rank[best]!) continue;
      best = slot;
      bestValue = value;
    }
    return best;
  }

  #better(left: number, right: number, rank: Int32Array): number {
    if (left === noSlot) return right;
    if (right === noSlot) return left;
    const difference = this.values[left]! - this.values[right]!;
    if (difference !== 0) return difference > 0 ? left : right;
    return rank[left]! < rank[right]! ? left : right;
  }
}
