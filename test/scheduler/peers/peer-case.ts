/**
 * Runs one test case from another scheduler against Gantry. It loads the case's nodes and tasks, builds a
 * profile with the plugin under test, makes one decision, and returns the result in the form that the case
 * expects.
 */
import { VirtualClock } from '../../../lib/clock.ts';
import { feasible } from '../../../scheduler/core/plugin.ts';
import { balancedAllocation } from '../../../scheduler/core/plugins/balanced-allocation.ts';
import { bestFit } from '../../../scheduler/core/plugins/best-fit.ts';
import { interTaskAffinity } from '../../../scheduler/core/plugins/inter-task-affinity.ts';
import { leastAllocated } from '../../../scheduler/core/plugins/least-allocated.ts';
import { nodeAffinity } from '../../../scheduler/core/plugins/node-affinity.ts';
import { nodePorts } from '../../../scheduler/core/plugins/node-ports.ts';
import { nodeResourcesFit } from '../../../scheduler/core/plugins/node-resources-fit.ts';
import { nodeUnschedulable } from '../../../scheduler/core/plugins/node-unschedulable.ts';
import { prioritySort } from '../../../scheduler/core/plugins/priority-sort.ts';
import {
  type RatioOptions,
  requestedToCapacityRatio,
} from '../../../scheduler/core/plugins/requested-to-capacity-ratio.ts';
import { taintToleration } from '../../../scheduler/core/plugins/taint-toleration.ts';
import { topologySpread } from '../../../scheduler/core/plugins/topology-spread.ts';
import { type Preemption, PreemptionIndex } from '../../../scheduler/core/preemption-index.ts';
import { type PluginEntry, Profile } from '../../../scheduler/core/profile.ts';
import { scheduleTask } from '../../../scheduler/core/schedule.ts';
import { schedulingTask } from '../../../scheduler/core/snapshot/scheduling-task.ts';
import type { Snapshot } from '../../../scheduler/core/snapshot/snapshot.ts';
import { Decider } from '../../../scheduler/decider.ts';
import { SchedulingQueue } from '../../../scheduler/queue.ts';
import { nameOf, nodeOf, type PeerCluster, type PeerTask, taskOf } from './peer-objects.ts';
import { type PeerQueue, sharesOf } from './peer-queues.ts';
import { coreOf, replaySteps, type Step } from './peer-steps.ts';

export interface PeerFile {
  peer: string;
  /** The path of the source file in the other scheduler's repository. */
  source: string;
  tables: PeerTable[];
}

export interface PeerTable {
  /** The name of the table in the source file. */
  name: string;
  plugin: string;
  options?: RatioOptions;
  /** If `order`, only the ranking of the nodes must match, because Gantry uses a different formula. */
  compare?: 'order';
  cases: PeerCase[];
}

export interface PeerCase extends PeerCluster {
  name: string;
  /** The queues that share capacity, for cases that have no nodes. */
  queues?: PeerQueue[];
  task?: PeerTask;
  /** Replaces `task`. The tasks are placed in order, each with the earlier ones already on their nodes. */
  tasks?: (PeerTask & { count: number })[];
  expect: Outcome;
  /** Why Gantry's result differs on purpose. */
  differs?: string;
  /** Describes the Gantry bug that makes the result differ. */
  wrong?: string;
}

/**
 * The result of a case, in one of these forms:
 * - `feasible`: the nodes that pass the filters, and the reasons why the others fail.
 * - `scores`: the score of each node.
 * - `victims`: the tasks to preempt on each candidate node, and the nodes where that violates a disruption
 *   budget.
 * - `node`: the node chosen for preemption.
 * - `helped`: all nodes on which preemption would help.
 * - `placements`: the task counts of the nodes with each name, in descending order.
 * - `shares`: each queue's allocation in the steady state.
 * - `steps`: a transcript.
 */
export type Outcome =
  | { feasible: string[]; reasons?: string[] }
  | { scores: Record<string, number> }
  | { victims: Record<string, string[]>; overBudget?: string[] }
  | { node: string }
  | { helped: string[] }
  | { placements: Record<string, number[]> }
  | { shares: Record<string, number> }
  | { steps: Step[] };

export function outcomeOf(table: PeerTable, one: PeerCase): Outcome {
  const { queues, expect } = one;
  if (queues) return { shares: sharesOf(queues) };
  if ('steps' in expect) return { steps: replaySteps(one, expect.steps) };
  if ('placements' in expect) return placementsOf(table, one);
  return 'feasible' in expect || 'scores' in expect ? decisionOf(table, one) : preemptionOf(one);
}

function placementsOf(table: PeerTable, { nodes = [], running, tasks = [] }: PeerCase): Outcome {
  const all = nodes.flatMap(({ count = 1, ...node }) =>
    Array.from({ length: count }, (_, at) => ({
      ...node,
      name: count > 1 ? `${node.name}.${at}` : node.name,
    })),
  );
  const { state } = coreOf({ nodes: all, running });
  const profile = new Profile([
    ...[prioritySort, nodeAffinity, interTaskAffinity, topologySpread, nodeResourcesFit].map((plugin) => ({
      plugin,
    })),
    ...entriesOf(table),
  ]);
  const queue = new SchedulingQueue({ clock: new VirtualClock(), sort: profile.queueSort, hint: () => true });
  const asked = tasks.flatMap(({ count, ...task }) => Array.from({ length: count }, () => task));
  for (const [at, words] of asked.entries()) queue.add(schedulingTask(taskOf(words, `asked-${at}`)));
  const { placed } = new Decider({ profile, state, queue }).decideBatch(asked.length);
  const counts = new Map<string, number>();
  for (const { node } of placed) counts.set(node, (counts.get(node) ?? 0) + 1);
  return { placements: byName(counts) };
}

function byName(counts: ReadonlyMap<string, number>): Record<string, number[]> {
  const placements: Record<string, number[]> = {};
  for (const [node, count] of counts) (placements[node.split('.')[0] ?? ''] ??= []).push(count);
  for (const list of Object.values(placements)) list.sort((left, right) => right - left);
  return placements;
}

function preemptionOf(one: PeerCase): Outcome {
  const { expect } = one;
  const found = preemptionsOf(one);
  const nodes = found.map(({ node }) => node);
  if ('node' in expect) return { node: nodes[0] ?? '' };
  if ('helped' in expect) return { helped: nodes.sort() };
  // The upstream tables omit nodes that need no victims whenever another node needs some.
  const costly = found.filter(({ victims }) => victims.length > 0);
  const told = costly.length > 0 ? costly : found;
  const victims = Object.fromEntries(told.map(({ node, victims }) => [node, victims.map(nameOf).sort()]));
  if (!('overBudget' in expect)) return { victims };
  return {
    victims,
    overBudget: told.flatMap(({ node, overridesBudgets }) => (overridesBudgets ? node : [])).sort(),
  };
}

/** Returns all preemption candidates, cheapest first, by cordoning each chosen node and searching again. */
function preemptionsOf({ task = {}, ...cluster }: PeerCase): Preemption[] {
  const { state } = coreOf(cluster);
  const index = new PreemptionIndex(new Profile(), state);
  const asked = schedulingTask(taskOf(task, 'asked'));
  const found: Preemption[] = [];
  for (let next = index.find(asked); next; next = index.find(asked)) {
    found.push(next);
    const { node } = next;
    for (const words of cluster.nodes ?? [])
      if (words.name === node) state.setNode(nodeOf({ ...words, refused: true }));
  }
  return found;
}

function decisionOf(table: PeerTable, { task = {}, expect, ...cluster }: PeerCase): Outcome {
  const profile = new Profile([{ plugin: prioritySort }, { plugin: nodeUnschedulable }, ...entriesOf(table)]);
  const { state } = coreOf(cluster);
  const decision = scheduleTask(profile, state.snapshot, schedulingTask(taskOf(task, 'asked')));
  if ('scores' in expect) return { scores: scoresOf(table, profile, state.snapshot) };
  const passing = (cluster.nodes ?? [])
    .filter((_, slot) => profile.verdicts[slot] === feasible)
    .map(({ name }) => name);
  if (!('reasons' in expect) || decision.node !== undefined) return { feasible: passing.sort() };
  return {
    feasible: passing.sort(),
    reasons: decision.explanation.rejected.map(({ reason }) => upstreamReason(reason)).sort(),
  };
}

/** Returns the outcome in comparable form: scores become ranks if the table compares only the order. */
export function comparable(table: PeerTable, outcome: Outcome): Outcome {
  if (!('scores' in outcome) || table.compare !== 'order') return outcome;
  const ranks = [...new Set(Object.values(outcome.scores))].sort((left, right) => right - left);
  return {
    scores: Object.fromEntries(
      Object.entries(outcome.scores).map(([node, score]) => [node, ranks.indexOf(score) + 1]),
    ),
  };
}

function entriesOf({ plugin, options }: PeerTable): PluginEntry[] {
  if (options) return [{ plugin: requestedToCapacityRatio(options) }];
  const found = [
    balancedAllocation,
    bestFit,
    interTaskAffinity,
    leastAllocated,
    nodeAffinity,
    nodePorts,
    nodeResourcesFit,
    nodeUnschedulable,
    taintToleration,
    topologySpread,
  ].find(({ name }) => name === plugin);
  if (!found) throw new Error(`no plugin ${plugin}`);
  return found === nodeUnschedulable ? [] : [{ plugin: found }];
}

function scoresOf({ plugin: name }: PeerTable, profile: Profile, snapshot: Snapshot): Record<string, number> {
  const scorer = profile.scorers.find(({ plugin }) => plugin.name === name);
  const scores: Record<string, number> = {};
  for (let slot = 0; slot < snapshot.size; slot++) {
    if (profile.verdicts[slot] === feasible)
      scores[snapshot.names[slot] ?? ''] = Math.floor(scorer?.column[slot] ?? 0);
  }
  return scores;
}

function upstreamReason(reason: string): string {
  return reason === 'insufficient pods' ? 'Too many pods' : reason.replace('insufficient', 'Insufficient');
}
