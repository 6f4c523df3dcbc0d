/**
 * A copy of the live cluster for autoscaling simulations, updated from the same watch events as the
 * scheduler's own state. Simulations never affect the scheduler's state.
 */
import { isDeepStrictEqual } from 'node:util';
import { Node, Task } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { taskRequests } from '../../api/kinds/tasks/task-request.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import { addAmounts, type ResourceAmounts } from '../../api/meta/quantity.ts';
import { deleteFromGroup, getOrCreate } from '../../lib/maps.ts';
import { observe } from '../cluster-objects.ts';
import { ClusterState } from '../cluster-state.ts';
import { type NodeFacts, nodeFacts } from '../core/snapshot/node-facts.ts';

export class ClusterCopy {
  /**
   * A counter that is incremented whenever this copy of the cluster changes in a way that affects
   * simulations. Until the counter changes, repeating a simulation gives the same result.
   */
  version = 0;
  readonly state = new ClusterState(() => {});
  readonly #nodes = new Map<string, NodeFacts>();
  /** The bound tasks, by node name and then by task UID. */
  readonly #tasks = new Map<string, Map<string, Task>>();
  readonly #nodeOf = new Map<string, string>();

  /**
   * Adds an object that was received from the API server to this copy of the cluster, or updates the object.
   */
  set(object: KubeObject): void {
    if (object.kind === Task.kind) this.#setTask(object as Task);
    else if (object.kind === Node.kind) this.#setNode(nodeFacts(object as Node));
    else {
      this.version++;
      observe(this.state, object);
    }
  }

  /** Updates a node only if a field that affects scheduling changed. Most node status updates change none. */
  #setNode(facts: NodeFacts): void {
    if (isDeepStrictEqual(this.#nodes.get(facts.name), facts)) return;
    this.version++;
    this.#nodes.set(facts.name, facts);
    this.state.setNode(facts);
  }

  remove(object: KubeObject): void {
    this.version++;
    if (object.kind === Task.kind) this.removeTask(object.metadata.uid ?? '');
    else {
      if (object.kind === Node.kind) this.#nodes.delete(object.metadata.name);
      observe(this.state, object, true);
    }
  }

  removeTask(uid: string): void {
    this.version++;
    this.#forget(uid);
    this.state.removeTask(uid);
  }

  #setTask(task: Task): void {
    const { uid = '' } = task.metadata;
    const { nodeName } = task.spec;
    if (nodeName !== undefined) this.version++;
    this.#forget(uid);
    this.state.setTask(task);
    if (nodeName === undefined || isTerminal(task.status.phase)) return;
    getOrCreate(this.#tasks, nodeName, () => new Map()).set(uid, task);
    this.#nodeOf.set(uid, nodeName);
  }

  #forget(uid: string): void {
    const node = this.#nodeOf.get(uid);
    if (node === undefined) return;
    this.#nodeOf.delete(uid);
    deleteFromGroup(this.#tasks, node, uid);
  }

  facts(node: string): NodeFacts | undefined {
    return this.#nodes.get(node);
  }

  /** Returns the bound, non-terminal tasks on the node. */
  tasksOn(node: string): readonly Task[] {
    return [...(this.#tasks.get(node)?.values() ?? [])];
  }

  /**
   * Returns the fraction of the node's allocatable CPU that its tasks request, or the corresponding fraction
   * of memory if that is higher.
   */
  fullness(node: string): number {
    const { cpu = 0, memory = 0 } = this.facts(node)?.allocatable ?? {};
    const used = this.used(node);
    return Math.max((used['cpu'] ?? 0) / cpu, (used['memory'] ?? 0) / memory);
  }

  /** Returns the sum of the resource requests of the node's tasks. */
  used(node: string): ResourceAmounts {
    const used: ResourceAmounts = {};
    for (const task of this.tasksOn(node)) addAmounts(used, requestsOf(task));
    return used;
  }
}

const requests = new WeakMap<Task, ResourceAmounts>();

/** Returns the task's resource requests, cached per task object. */
function requestsOf(task: Task): ResourceAmounts {
  return getOrCreate(requests, task, () => taskRequests(task.spec));
}
