/** Estimates how many more tasks a member can start, from node resources, labels and taints. It does no I/O. */
import { nodeFit } from '../../../api/kinds/jobs/node-fit.ts';
import { tolerates } from '../../../api/kinds/nodes/node-match.ts';
import type { Job, Node } from '../../../api/kinds/resources.ts';
import { taskRequests } from '../../../api/kinds/tasks/task-request.ts';
import { addAmounts, type ResourceAmounts } from '../../../api/meta/quantity.ts';
import type { NodeCapacity } from '../members/capacity.ts';

type TaskSpec = Job['spec']['template']['spec'];

export interface TaskNeeds {
  requests: ResourceAmounts;
  allows(node: Node): boolean;
}

/** The nodes that are reserved for a starving job, so that capacity accumulates there as other tasks finish. */
interface Hold {
  tasksByNode: Map<NodeCapacity, number>;
  /** The number of tasks for which these nodes already have room, including fractions. */
  progress: number;
}

const knownNeeds = new WeakMap<TaskSpec, TaskNeeds>();

export function taskNeeds(spec: TaskSpec): TaskNeeds {
  if (!knownNeeds.has(spec)) {
    const fitOf = nodeFit(spec);
    const allows = (node: Node): boolean =>
      fitOf(node) === 'wanted' &&
      (node.spec.taints ?? []).every(
        (taint) => taint.effect === 'PreferNoSchedule' || tolerates(spec.tolerations ?? [], taint),
      );
    knownNeeds.set(spec, { requests: taskRequests(spec), allows });
  }
  return knownNeeds.get(spec)!;
}

export class FreeCapacity {
  milliCpu = 0;
  readonly #nodes: NodeCapacity[];
  #hasHold = false;

  /** Takes ownership of the entries of `nodes`: reservations modify them. */
  constructor(nodes: NodeCapacity[]) {
    this.#nodes = nodes;
    for (const { allocatable, requested } of nodes)
      this.milliCpu += (allocatable['cpu'] ?? 0) - (requested['cpu'] ?? 0);
  }

  /** Returns how many of `wanted` tasks fit now, or would fit if the nodes were empty. */
  count(needs: TaskNeeds, wanted: number, when: 'now' | 'empty' = 'now'): number {
    let found = 0;
    for (const node of this.#nodes) {
      found += tasksThatFit(needs, when === 'now' ? node : { ...node, requested: {} });
      if (found >= wanted) return wanted;
    }
    return found;
  }

  reserve(needs: TaskNeeds, tasks: number): void {
    let left = tasks;
    for (const node of this.#nodes) {
      if (left <= 0) return;
      const placed = Math.min(left, tasksThatFit(needs, node));
      if (placed === 0) continue;
      this.#take(node, needs, placed);
      left -= placed;
    }
  }

  /**
   * Chooses the nodes that are closest to having room for the tasks. Returns undefined if the tasks would not fit
   * even after all batch pods have finished. Held capacity is idle, so a member has at most one hold.
   */
  planHold(needs: TaskNeeds, tasks: number): Hold | undefined {
    if (this.#hasHold) return undefined;
    const hold: Hold = { tasksByNode: new Map(), progress: 0 };
    const rooms = this.#nodes.map((node) => ({ node, room: roomFor(needs, node) }));
    let left = tasks;
    for (const { node, room } of rooms.sort((one, other) => other.room - one.room)) {
      const held = Math.min(left, tasksThatFit(needs, { ...node, requested: node.ofServices }));
      if (held === 0) continue;
      hold.tasksByNode.set(node, held);
      hold.progress += Math.min(held, room);
      left -= held;
      if (left === 0) return hold;
    }
    return undefined;
  }

  hold(needs: TaskNeeds, { tasksByNode }: Hold): void {
    this.#hasHold = true;
    for (const [node, tasks] of tasksByNode) this.#take(node, needs, tasks);
  }

  #take(node: NodeCapacity, { requests }: TaskNeeds, tasks: number): void {
    node.requested = { ...node.requested };
    addAmounts(node.requested, requests, tasks);
    this.milliCpu -= (requests['cpu'] ?? 0) * tasks;
  }
}

function tasksThatFit(needs: TaskNeeds, capacity: NodeCapacity): number {
  const tasks = Math.floor(roomFor(needs, capacity));
  return tasks > 0 && needs.allows(capacity.node) ? tasks : 0;
}

/** Returns a node's scarcest free resource, as a multiple of one task's request. */
function roomFor({ requests }: TaskNeeds, { allocatable, requested }: NodeCapacity): number {
  let room = Number.POSITIVE_INFINITY;
  for (const name in requests)
    if (requests[name])
      room = Math.min(room, ((allocatable[name] ?? 0) - (requested[name] ?? 0)) / requests[name]);
  return room;
}
