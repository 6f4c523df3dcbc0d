/** Helpers for the related objects that workload controllers read: tasks and nodes. */
import { taskNetworksCondition } from '../../../api/kinds/names.ts';
import { Job, type Node, type Resource, type Task } from '../../../api/kinds/resources.ts';
import { isConditionTrue } from '../../../api/meta/conditions.ts';
import { controllerOf, type KubeObject } from '../../../api/meta/object-meta.ts';
import type { KeyMapping } from '../../../client/controller.ts';
import { countBy, type ObjectReader } from '../../../client/object-cache.ts';

/**
 * Returns a function that maps a task to the `namespace/name` of its workload, such as a DaemonSet. The
 * workload owns a Job, and that Job owns the task. The function returns nothing if the workload is not of the
 * given `kind`.
 */
export function ownersOfJob<T extends KubeObject>({ kind }: Resource<T>): KeyMapping<Task> {
  return ({ metadata: { namespace }, spec }, caches) => {
    const job = caches.cache(Job).get(`${namespace}/${spec.job}`);
    const owner = job && controllerOf(job);
    return owner?.kind === kind ? [`${namespace}/${owner.name}`] : [];
  };
}

/** A cache index of the nodes that can give tasks their own network namespace. This name is also its only key. */
export const networksIndex = 'task networks';
export const networksOf = (node: Node): string[] => (supportsNetworks(node) ? [networksIndex] : []);

export function supportsNetworks({ status }: Node): boolean {
  return isConditionTrue(status.conditions, taskNetworksCondition);
}

/**
 * Returns whether every node can give tasks their own network. If some nodes cannot, a pod that needs its own
 * network could get stuck on one of them.
 */
export function allNodesSupportNetworks(nodes: ObjectReader<Node>): boolean {
  return nodes.size > 0 && countBy(nodes, networksIndex, networksIndex) === nodes.size;
}
