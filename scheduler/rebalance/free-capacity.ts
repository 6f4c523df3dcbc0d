/**
 * Implements the rebalancing objective named `room` (`gantry rebalance --for room`). It frees capacity for a
 * pending task by moving as few tasks as possible off one node.
 */
import type { Task } from '../../api/kinds/resources.ts';
import { taskRequests } from '../../api/kinds/tasks/task-request.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import { formatAmount } from '../../api/meta/quantity.ts';
import { addToGroup } from '../../lib/group-by.ts';
import type { Movable } from './movable.ts';
import type { MoveSimulation, Relocation } from './move-simulation.ts';
import type { Objective } from './objective.ts';

/**
 * Limits on how many running tasks to move off a node to make room for a pending task. The search first tries
 * to move just 1 task, on all candidate nodes. If that fails, it allows up to 3, and then up to 8. This order
 * favors solutions that disrupt few tasks.
 */
const rounds = [1, 3, 8] as const;
/**
 * The maximum number of nodes to try in each round of the search for tasks to move. The emptiest nodes are
 * tried first. Trying all nodes would take too long in a large cluster.
 */
const maxNodes = 100;
const maxSingles = 500;

/**
 * Creates a rebalancing objective that moves running tasks in order to free capacity for the pending tasks in
 * `waiting`. As soon as a pending task fits, the simulation places it, and no further tasks are moved for it.
 */
export function freeCapacityFor(waiting: readonly Task[]): Objective {
  const left = new Set(waiting);
  const placeIfFits = (cluster: MoveSimulation, task: Task): string | undefined => {
    const node = cluster.nodeFor(task);
    if (node === undefined) return undefined;
    cluster.place(task, node);
    left.delete(task);
    return node;
  };
  return {
    next(cluster, atMost) {
      for (const task of left) placeIfFits(cluster, task);
      for (const task of left) {
        for (const most of rounds.filter((count) => count === 1 || count <= atMost)) {
          for (const movables of groupsOf(byNode(cluster), most)) {
            const relocations = clear(cluster, movables, task);
            if (!relocations) continue;
            const node = placeIfFits(cluster, task);
            return { relocations, gain: `frees capacity on ${node} for ${keyOf(task)} (${sizeOf(task)})` };
          }
        }
      }
      return undefined;
    },
  };
}

/** Groups the movable tasks by node, emptiest node first. */
function byNode(cluster: MoveSimulation): Movable[][] {
  const nodes = new Map<string, Movable[]>();
  for (const movable of cluster.movables) {
    if (!cluster.mayMove(movable)) continue;
    const node = cluster.placeOf(movable.task);
    addToGroup(nodes, node, movable);
  }
  const emptiest = [...nodes].map(([node, there]) => ({ node, there, fullness: cluster.fullness(node) }));
  emptiest.sort((left, right) => left.fullness - right.fullness || (left.node < right.node ? -1 : 1));
  return emptiest.slice(0, maxNodes).map(({ there }) => there);
}

/**
 * Lists the alternatives to try when making room for a pending task. Each alternative is a set of at most
 * `most` tasks to move off one node. The input has one list of movable tasks per node.
 *
 * If `most` is 1, each task is an alternative of its own, up to a fixed limit. Otherwise each node
 * contributes one alternative: the first tasks in its list.
 */
function groupsOf(nodes: readonly Movable[][], most: number): Movable[][] {
  return most === 1
    ? nodes.flatMap((there) => there.map((movable) => [movable])).slice(0, maxSingles)
    : nodes.map((there) => there.slice(0, most));
}

/**
 * Makes room for a pending task in the simulation, by moving other tasks one at a time. Returns the moves as
 * soon as the pending task fits. If it never fits, undoes the moves and returns undefined.
 */
function clear(cluster: MoveSimulation, movables: readonly Movable[], task: Task): Relocation[] | undefined {
  const relocations: Relocation[] = [];
  for (const movable of movables) {
    const relocation = cluster.move(movable);
    if (!relocation) continue;
    relocations.push(relocation);
    if (cluster.nodeFor(task) !== undefined) return relocations;
  }
  for (const relocation of relocations.reverse()) cluster.takeBack(relocation);
  return undefined;
}

function sizeOf({ spec }: Task): string {
  return Object.entries(taskRequests(spec))
    .filter(([name, amount]) => name !== 'pods' && amount > 0)
    .map(([name, amount]) => `${name} ${formatAmount(name, amount)}`)
    .join(', ');
}
