/**
 * Assigns the indexes of a PerNode job to nodes. A node keeps its index while it has tasks, and a new node
 * gets the lowest free index. The result depends only on the given tasks and nodes. Pure functions.
 */
import type { Job, Node } from '../../api/kinds/resources.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import { nodeFit, targetNodeOf } from './node-fit.ts';
import type { TaskFacts } from './task-facts.ts';

export interface NodeAssignments {
  /** The number of nodes that should run one of the job's tasks. */
  wanted: number;
  /**
   * For a job that runs one task per node, the node on which each task index should run. An index is omitted
   * if its task may still be running on a node that is not ready or accepts no new tasks. The controller
   * neither updates nor replaces such a task.
   *
   * Insertion order matters: if the job's queue admits only some tasks, the first entries get them. Nodes
   * that already have a task are therefore inserted first.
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
