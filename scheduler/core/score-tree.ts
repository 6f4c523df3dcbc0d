/**
 * Finds the highest-scoring cluster node without rescanning all nodes whenever one score changes.
 *
 * The data structure is a binary tree that works like a knockout tournament. Each leaf covers 16 cluster
 * nodes and stores the best of them. Each parent stores the better of its two children, so the root stores
 * the overall winner. When a score changes, only the comparisons that it can affect are repeated. The 16
 * scores of a leaf are adjacent in memory, which keeps most updates cheap.
 *
 * The caller supplies a node order (`rank`) that decides between equal scores. If a node moves in that order
 * relative to the others, the caller must set that node's score again.
 */

/** The score of a node that cannot be chosen. All other scores are at least 0. */
export const infeasible = -1;
const noSlot = -1;
const groupBits = 4;

/**
 * Lowers a node's score for the one task that is being placed, for example because the node already runs
 * tasks of the same job. The penalty is not stored, so other tasks can still share the cached scores. Takes
 * the node's index, and returns the amount to add to its score: 0 or a negative number.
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
   * Returns the index of the node with the highest score, or -1 if no node is feasible.
   *
   * The optional `handicap` function lowers some scores for this search only. For example, it can steer a
   * task away from nodes that already run tasks of the same job.
   */
  bestWith(handicap: ScorePenalty | undefined, rank: Int32Array): number;
}

export class ScoreTree implements Ranking {
  readonly values: Float64Array;
  /**
   * The results of a knockout tournament that finds the cluster node with the highest score. Each entry is
   * the index of the cluster node that won one match.
   *
   * The array is laid out like a binary heap: entry 1 is the final, and entry n is the match between the
   * winners in entries 2n and 2n+1. The second half of the array is the first round, in which 16 cluster
   * nodes compete for each entry.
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
   * Returns the index of the node with the highest score. The optional `handicap` function lowers some scores
   * for this search only, for example on nodes that already run tasks of the same job.
   *
   * A handicap never raises a score. The search can therefore skip any range of nodes whose highest stored
   * score does not beat the best result so far.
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
        // `winner` has the highest stored score in this subtree, but is penalized for the current task, for
        // example because it already runs a task of the same job. Another node in the subtree may beat it, so
        // search both children. Start with the child that does not contain `winner`, because a good score
        // found there may let the search skip much of the other child.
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
