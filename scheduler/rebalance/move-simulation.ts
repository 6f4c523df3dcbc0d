/**
 * Simulates task moves on a copy of the cluster, using the real scheduling algorithm. There are two kinds of
 * move. With surge, a replacement task is scheduled while the old task is still running. Without surge, the
 * old task terminates first and is then rescheduled.
 *
 * Invariant: undoing the moves in reverse order restores the original state.
 */
import { withNodeExclusion } from '../../api/kinds/disruptions/node-exclusion.ts';
import type { Node, Task } from '../../api/kinds/resources.ts';
import { taskRequests } from '../../api/kinds/tasks/task-request.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import { type ResourceAmounts, resourceAmounts } from '../../api/meta/quantity.ts';
import { addToGroup } from '../../lib/group-by.ts';
import { unbound } from '../placed-task.ts';
import type { WhatIfCluster } from '../what-if/what-if-cluster.ts';
import type { Movable } from './movable.ts';

/** A simulated move of one task between two nodes. */
export interface Relocation {
  movable: Movable;
  from: string;
  to: string;
}

/** The resources that determine a node's utilization. */
const measured = ['cpu', 'memory'] as const;

export class MoveSimulation {
  readonly movables: readonly Movable[];
  /** The current simulated node of each movable task, by task UID. */
  readonly #places = new Map<string, string>();
  readonly #nodes: ReadonlyMap<string, { node: Node; allocatable: ResourceAmounts; used: ResourceAmounts }>;
  readonly #moved: Set<Task>;
  readonly #cluster: WhatIfCluster;
  /** The movable tasks of each job, by the job's `namespace/name`. */
  readonly jobs = new Map<string, Movable[]>();

  /** Creates the simulation. The parameter `staying` lists the tasks that must not be moved. */
  constructor(cluster: WhatIfCluster, movables: readonly Movable[], staying: Iterable<Task>) {
    this.#cluster = cluster;
    this.#moved = new Set(staying);
    this.movables = [...movables].sort((left, right) => (keyOf(left.task) < keyOf(right.task) ? -1 : 1));
    for (const movable of this.movables) {
      const key = keyOf(movable.job);
      addToGroup(this.jobs, key, movable);
    }
    const capacities = cluster.nodes.map((node) => {
      const allocatable = resourceAmounts(node.status.allocatable);
      return [
        node.metadata.name,
        { node, allocatable, used: { cpu: 0, memory: 0 } as ResourceAmounts },
      ] as const;
    });
    this.#nodes = new Map(capacities);
    for (const task of cluster.tasks) this.#count(task, task.spec.nodeName ?? '', 1);
    for (const { task } of movables) this.#places.set(task.metadata.uid ?? '', task.spec.nodeName ?? '');
  }

  get nodes(): readonly Node[] {
    return this.#cluster.nodes;
  }

  labelsOf(node: string): Readonly<Record<string, string>> {
    return this.#nodes.get(node)?.node.metadata.labels ?? {};
  }

  /** Returns the task's current node in the simulation. */
  placeOf({ metadata }: Task): string {
    return this.#places.get(metadata.uid ?? '') ?? '';
  }

  /**
   * Reports whether this simulation has not moved the task yet. One rebalancing plan never moves a task
   * twice.
   */
  mayMove({ task }: Movable): boolean {
    return !this.#moved.has(task);
  }

  /** Returns the node's CPU or memory utilization, whichever is higher, from 0 to 1. */
  fullness(node: string): number {
    const { allocatable = {}, used = {} } = this.#nodes.get(node) ?? {};
    return Math.max(
      ...measured.map((name) => (allocatable[name] ? (used[name] ?? 0) / allocatable[name] : 0)),
    );
  }

  /** Returns the node on which a pending task would be scheduled now. */
  nodeFor(task: Task): string | undefined {
    return this.#cluster.decide(task).node;
  }

  place(task: Task, node: string): void {
    this.#cluster.place(task, node);
    this.#count(task, node, 1);
  }

  /**
   * Simulates moving the task to the node that the scheduler would choose. Returns undefined, and changes
   * nothing, if the scheduler finds no node or chooses the task's current node.
   */
  move(movable: Movable): Relocation | undefined {
    const { task, standIn } = movable;
    const from = this.placeOf(task);
    const fresh = unbound(task);
    const to = standIn
      ? this.#cluster.decide({
          ...fresh,
          metadata: { ...fresh.metadata, uid: `stand-in/${task.metadata.uid}` },
          spec: withNodeExclusion(from, fresh.spec),
        }).node
      : this.#cluster.decide(fresh, [{ ended: [task] }]).node;
    if (to === undefined || to === from) return undefined;
    this.#moved.add(task);
    this.#relocate(task, to);
    return { movable, from, to };
  }

  takeBack({ movable: { task } }: Relocation): void {
    this.#moved.delete(task);
    this.#count(task, this.placeOf(task), -1);
    this.#cluster.restore(task);
    this.#places.set(task.metadata.uid ?? '', task.spec.nodeName ?? '');
    this.#count(task, task.spec.nodeName ?? '', 1);
  }

  #relocate(task: Task, to: string): void {
    this.#count(task, this.placeOf(task), -1);
    this.#cluster.relocate(task, to);
    this.#places.set(task.metadata.uid ?? '', to);
    this.#count(task, to, 1);
  }

  #count({ spec }: Task, node: string, times: number): void {
    const used = this.#nodes.get(node)?.used;
    if (!used) return;
    const requests = taskRequests(spec);
    for (const name of measured) used[name] = (used[name] ?? 0) + times * (requests[name] ?? 0);
  }
}
