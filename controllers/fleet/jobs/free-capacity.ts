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

const knownNeeds = new WeakMap<TaskSpec, TaskNeeds>();

export function needsOf(spec: TaskSpec): TaskNeeds {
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

  /** Takes ownership of the entries of `nodes`. */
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
      node.requested = { ...node.requested };
      addAmounts(node.requested, needs.requests, placed);
      this.milliCpu -= (needs.requests['cpu'] ?? 0) * placed;
      left -= placed;
    }
  }
}

function tasksThatFit(
  { requests, allows }: TaskNeeds,
  { node, allocatable, requested }: NodeCapacity,
): number {
  let tasks = Number.POSITIVE_INFINITY;
  for (const name in requests) {
    if (requests[name])
      tasks = Math.min(
        tasks,
        Math.floor(((allocatable[name] ?? 0) - (requested[name] ?? 0)) / requests[name]),
      );
    if (tasks <= 0) return 0;
  }
  return allows(node) ? tasks : 0;
}
