/**
 * Makes one scheduling decision: picks a node for a task, or explains why no node fits. The result depends
 * only on the task and the snapshot of the cluster, and neither is modified.
 *
 * As in kube-scheduler, filter plugins first rule out nodes, and score plugins then rate the remaining nodes.
 * Each score is rounded down and multiplied by its plugin's weight. The node with the highest total wins.
 *
 * A tie goes to the node that the task fits more tightly. Any remaining tie is broken by a fixed node order
 * (node-order.ts), which is by name for the default scheduler.
 */

import { type Explanation, explainRejections } from './explain.ts';
import { absent, feasible } from './plugin.ts';
import {
  type FilterStates,
  type Profile,
  tieBreakerOf,
  type WeightedScorer,
  withoutReplacedScorers,
} from './profile.ts';
import type { SchedulingTask } from './snapshot/scheduling-task.ts';
import type { Snapshot } from './snapshot/snapshot.ts';

export type Decision = Placement | NoPlacement;

export interface Placement {
  node: string;
  slot: number;
  /**
   * The chosen node's total score: the sum of the per-plugin scores below, each multiplied by the weight of
   * its plugin.
   */
  score: number;
  scores: { plugin: string; score: number }[];
}

export interface NoPlacement {
  node: undefined;
  explanation: Explanation;
}

/**
 * Nodes are compared by one number: the total score times this factor, plus a tie-breaking score (see
 * `nodeValue`). The factor is larger than any tie-breaking score, so a higher total always wins.
 */
export const worthOfTotal = 1024;

/**
 * Tie-breaking scores are rounded to multiples of 2^-20 (about a millionth), so that floating-point sums are
 * exact in any order.
 */
const fitGrain = 2 ** 20;

/**
 * Combines a node's total score and its tie-breaking score into one number for comparing nodes. The
 * tie-breaking score affects the order only if the total scores are equal.
 */
export function nodeValue(total: number, fit: number): number {
  return total * worthOfTotal + Math.round(Math.min(fit, worthOfTotal - 1) * fitGrain) / fitGrain;
}

/**
 * Picks the best node for the task by scanning all nodes. If the caller has `preFilter` results that are
 * still valid, it can pass them in `known` to avoid recomputing them.
 */
export function scheduleTask(
  profile: Profile,
  snapshot: Snapshot,
  task: SchedulingTask,
  known?: FilterStates,
): Decision {
  profile.prepare(snapshot.size);
  const states = known ?? profile.filters.map((filter) => filter.preFilter(task, snapshot));
  filterNodes(profile, snapshot, states);
  const { verdicts } = profile;
  if (!verdicts.subarray(0, snapshot.size).includes(feasible))
    return { node: undefined, explanation: explainRejections(profile, snapshot, states) };
  const scorers = scoreNodes(profile, snapshot, task);
  const slot = bestSlot(profile, snapshot, fitsOf(profile, scorers));
  const scores = scorers.map(({ plugin, column }) => ({
    plugin: plugin.name,
    score: Math.floor(column[slot]!),
  }));
  return { node: snapshot.names[slot] ?? '', slot, score: profile.totals[slot]!, scores };
}

export interface RankedNode {
  node: string;
  /** The node's weighted total score. */
  score: number;
  /**
   * The rounded score and the weight of each score plugin. `why` is the plugin's explanation of its score,
   * and is empty if the plugin gives none.
   */
  scores: { plugin: string; score: number; weight: number; why: string }[];
}

/** Returns all feasible nodes for the task, best first. The first is the node that scheduleTask chooses. */
export function rankNodes(profile: Profile, snapshot: Snapshot, task: SchedulingTask): RankedNode[] {
  if (scheduleTask(profile, snapshot, task).node === undefined) return [];
  const scorers = scoreNodes(profile, snapshot, task);
  const { verdicts, totals } = profile;
  const fits = fitsOf(profile, scorers);
  const worthOf = (slot: number): number => nodeValue(totals[slot]!, fits[slot] ?? 0);
  const slots = Array.from({ length: snapshot.size }, (_, slot) => slot);
  return slots
    .filter((slot) => verdicts[slot] === feasible)
    .sort((left, right) => worthOf(right) - worthOf(left) || snapshot.rank[left]! - snapshot.rank[right]!)
    .map((slot) => ({
      node: snapshot.names[slot] ?? '',
      score: totals[slot]!,
      scores: scorers.map(({ plugin, weight, column, state }) => ({
        plugin: plugin.name,
        weight,
        score: Math.floor(column[slot]!),
        why: plugin.explainScore?.(state, snapshot, slot) ?? '',
      })),
    }));
}

/**
 * Returns all nodes that pass the filters, in no particular order. Each node is identified by its row number
 * in the scheduler's node table.
 */
export function feasibleSlots(profile: Profile, snapshot: Snapshot, task: SchedulingTask): number[] {
  profile.prepare(snapshot.size);
  const states = profile.filters.map((filter) => filter.preFilter(task, snapshot));
  filterNodes(profile, snapshot, states);
  const slots: number[] = [];
  for (let slot = 0; slot < snapshot.size; slot++) if (profile.verdicts[slot] === feasible) slots.push(slot);
  return slots;
}

function filterNodes({ filters, verdicts }: Profile, snapshot: Snapshot, states: FilterStates): void {
  const { size, present } = snapshot;
  for (let slot = 0; slot < size; slot++) verdicts[slot] = present[slot] === 1 ? feasible : absent;
  for (const [position, filter] of filters.entries()) {
    const state = states[position];
    if (state !== undefined) filter.filter(state, snapshot, { column: verdicts, mark: position + 1 });
  }
}

/**
 * Writes each node's total score to `profile.totals`. Returns the score plugins that applied to the task,
 * each with the state that its `preScore` method computed.
 */
function scoreNodes(
  profile: Profile,
  snapshot: Snapshot,
  task: SchedulingTask,
): readonly (WeightedScorer & { state: unknown })[] {
  const { verdicts, totals } = profile;
  totals.fill(0, 0, snapshot.size);
  const applicable = profile.scorers.flatMap((scorer) => {
    const state = scorer.plugin.preScore(task, snapshot, verdicts);
    return state === undefined ? [] : [{ ...scorer, state }];
  });
  const scorers = withoutReplacedScorers(applicable);
  for (const { plugin, weight, column, state } of scorers) {
    plugin.score(state, snapshot, column);
    addRounded(totals, column, weight, snapshot.size);
  }
  return scorers;
}

/**
 * Returns each node's tie-breaking score, indexed by its row in the node table. Returns an empty array if
 * ties are broken only by node order.
 */
function fitsOf({ tieBreakers }: Profile, scorers: readonly WeightedScorer[]): Float64Array {
  return tieBreakerOf(tieBreakers, scorers)?.column ?? noFits;
}

function addRounded(totals: Float64Array, column: Float64Array, weight: number, size: number): void {
  for (let slot = 0; slot < size; slot++) totals[slot]! += weight * Math.floor(column[slot]!);
}

/** Returns the node table row of the best node. Requires at least one feasible node. */
function bestSlot({ verdicts, totals }: Profile, { size, rank }: Snapshot, fits: Float64Array): number {
  let best = -1;
  let bestValue = -1;
  for (let slot = 0; slot < size; slot++) {
    if (verdicts[slot] !== feasible) continue;
    const value = nodeValue(totals[slot]!, fits[slot] ?? 0);
    if (value < bestValue) continue;
    if (value === bestValue && rank[slot]! > rank[best]!) continue;
    best = slot;
    bestValue = value;
  }
  return best;
}

const noFits = new Float64Array(0);
