/**
 * Assigns the indexes of a PerNode job to nodes. A node keeps its index while it has tasks, and a new node
 * gets the lowest free index. The result depends only on the given tasks and nodes. Pure functions.
 */

import { nodeFit } from '../../../api/kinds/jobs/node-fit.ts';
import type { Job, Node } from '../../../api/kinds/resources.ts';
import { isConditionTrue } from '../../../api/meta/conditions.ts';
import { targetNodeOf } from './node-fit.ts';
import type { TaskFacts } from './task-facts.ts';

export interface NodeAssignments {
  /** The number of nodes that should run one of the job's tasks. */
  wanted: number;
  /**
   * For a job that runs one task per node, maps each task index to the node on which the task should run.
   *
   * A node can be NotReady, or closed to new tasks by a NoSchedule taint. If the job's task may still be
   * running on such a node, its index is omitted. The controller then neither updates nor replaces that task.
   *
   * The map's order matters. If the job's queue allows only N tasks, the first N nodes in the map run them.
   * Nodes that already have a task therefore come first.
   */
  nodes: ReadonlyMap<number, string>;
  /**
   * The task indexes that the controller leaves untouched, because the task's node is not ready or does not
   * accept new tasks.
   */
  left: ReadonlySet<number>;
}

export function assignNodes(job: Job, facts: readonly TaskFacts[], nodes: readonly Node[]): NodeAssignments {
  const fitOf = nodeFit(job.spec.template.spec);
  const homes = homesOf(facts);
  const placed = new Map<number, string>();
  const left = new Set<number>();
  const bare: string[] = [];
  let wanted = 0;
  for (const node of nodes) {
    const fit = fitOf(node);
    if (fit === 'unfit') continue;
    if (fit === 'wanted') wanted++;
    const { name } = node.metadata;
    const home = homes.get(name);
    const isLeft = fit === 'kept' || !isConditionTrue(node.status.conditions, 'Ready');
    if (home?.mayRun && isLeft) left.add(home.index);
    else if (fit === 'kept') continue;
    else if (home) placed.set(home.index, name);
    else bare.push(name);
  }
  const taken = new Set(facts.map(({ index }) => index));
  let index = 0;
  for (const name of bare.sort()) {
    while (taken.has(index)) index++;
    placed.set(index++, name);
  }
  return { wanted, nodes: placed, left };
}

/**
 * Maps each node to the job's existing task for that node, so that the node keeps the same task index across
 * reconciles. If a node has several tasks, one that is running or starting wins. Ties go to the lowest index.
 */
function homesOf(facts: readonly TaskFacts[]): Map<string, TaskFacts> {
  const homes = new Map<string, TaskFacts>();
  for (const fact of facts) {
    const node = fact.own ? targetNodeOf(fact.task) : undefined;
    if (node === undefined) continue;
    const known = homes.get(node);
    const isBetter = !known || (fact.live === known.live ? fact.index < known.index : fact.live);
    if (isBetter) homes.set(node, fact);
  }
  return homes;
}

/**
 * Returns whether every node that is assigned to the job has an available task with the job's current
 * template. If the job sets `update.onDelete`, a task with any template counts.
 */
export function allNodesUpToDate(
  { spec }: Job,
  { nodes }: NodeAssignments,
  facts: readonly TaskFacts[],
): boolean {
  const served = new Set<number>();
  for (const { index, live, latest, available } of facts) {
    if (!live || !nodes.has(index)) continue;
    if (!available || !(latest || spec.update.onDelete)) return false;
    served.add(index);
  }
  return served.size === nodes.size;
}
