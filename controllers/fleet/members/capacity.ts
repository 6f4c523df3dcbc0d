/** Tracks the nodes of one member cluster and the resources that its pods request. */
import { jobNameLabel } from '../../../api/kinds/jobs/job-labels.ts';
import type { MemberCluster, Node, Task } from '../../../api/kinds/resources.ts';
import { taskRequests } from '../../../api/kinds/tasks/task-request.ts';
import { isConditionTrue } from '../../../api/meta/conditions.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import {
  addAmounts,
  type ResourceAmounts,
  resourceAmounts,
  resourceList,
} from '../../../api/meta/quantity.ts';
import type { Change } from '../../../client/informer.ts';

export interface NodeCapacity {
  node: Node;
  allocatable: ResourceAmounts;
  requested: ResourceAmounts;
  /** The part of `requested` that belongs to pods that never finish. */
  ofServices: ResourceAmounts;
}

export class Capacity {
  readonly #nodes = new Map<string, Pick<NodeCapacity, 'node' | 'allocatable'>>();
  readonly #requestedByNode = new Map<string, Pick<NodeCapacity, 'requested' | 'ofServices'>>();
  readonly #unbound = new Map<string, Task>();
  readonly #podsByJob = new Map<string, number>();

  noteNode({ type, object: node }: Change<Node>): void {
    const isUsable =
      type !== 'deleted' && !node.spec.unschedulable && isConditionTrue(node.status.conditions, 'Ready');
    if (isUsable)
      this.#nodes.set(node.metadata.name, { node, allocatable: resourceAmounts(node.status.allocatable) });
    else this.#nodes.delete(node.metadata.name);
  }

  /** Counts a pod that has not terminated (`sign` 1), or stops counting it (-1). */
  countPod(pod: Task, sign: 1 | -1): void {
    const {
      metadata: { namespace, labels },
      spec,
    } = pod;
    const job = `${namespace}/${labels?.['job-name'] ?? labels?.[jobNameLabel] ?? ''}`;
    this.#podsByJob.set(job, this.podsOf(job) + sign);
    if (this.podsOf(job) === 0) this.#podsByJob.delete(job);
    if (spec.nodeName) {
      const sums = this.#requestedByNode.get(spec.nodeName) ?? { requested: {}, ofServices: {} };
      const requests = taskRequests(spec);
      addAmounts(sums.requested, requests, sign);
      if (spec.restartPolicy === 'Always') addAmounts(sums.ofServices, requests, sign);
      if (sums.requested['pods']) this.#requestedByNode.set(spec.nodeName, sums);
      else this.#requestedByNode.delete(spec.nodeName);
    } else if (sign < 0) this.#unbound.delete(keyOf(pod));
    else if (!spec.schedulingGates?.length) this.#unbound.set(keyOf(pod), pod);
  }

  /** Returns the ready, schedulable nodes. The amounts are shared and read-only. */
  nodes(): NodeCapacity[] {
    return Array.from(this.#nodes, ([name, { node, allocatable }]) => {
      const { requested = {}, ofServices = {} } = this.#requestedByNode.get(name) ?? {};
      return { node, allocatable, requested, ofServices };
    });
  }

  /** Returns the pods that wait for the member's scheduler. */
  unboundPods(): Iterable<Task> {
    return this.#unbound.values();
  }

  /** Returns the number of pods of the job `namespace/name`. */
  podsOf(jobKey: string): number {
    return this.#podsByJob.get(jobKey) ?? 0;
  }

  totals(): Pick<MemberCluster['status'], 'nodes' | 'allocatable' | 'requested'> {
    const allocatable: ResourceAmounts = {};
    const requested: ResourceAmounts = {};
    for (const node of this.nodes()) {
      addAmounts(allocatable, node.allocatable);
      addAmounts(requested, node.requested);
    }
    return {
      nodes: this.#nodes.size,
      allocatable: resourceList(allocatable),
      requested: resourceList(requested),
    };
  }
}
