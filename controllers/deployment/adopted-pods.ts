/**
 * Adoption of manually created pods. As in Kubernetes, a ReplicaSet adopts ownerless pods that match its
 * selector. Adopted pods count toward its replicas, so its Gantry Job creates that many fewer. A pod that
 * stops matching the selector is released.
 */
import { type Resource, Task } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import { controllerOf, type KubeObject, keyOf, ownerReference } from '../../api/meta/object-meta.ts';
import type { KeyMapping, ReconcileContext } from '../../client/controller.ts';
import { ignoringChanges } from '../ignoring-changes.ts';
import type { PodCounts } from '../workloads/pod-counts.ts';
import { orphansIndex, selectorOf } from '../workloads/pod-ownership.ts';

/**
 * Returns a function that maps a changed task to the workloads (such as ReplicaSets) that must be reconciled.
 * A task that belongs to a Gantry Job maps to nothing. Any other task maps to its owner. If it has no owner,
 * it maps to the workloads whose selectors match it.
 */
export function adoptersOf<T extends KubeObject>(resource: Resource<T>): KeyMapping<Task> {
  return (task, caches) => {
    const { namespace, labels } = task.metadata;
    if (task.spec.job !== undefined) return [];
    const owner = controllerOf(task);
    if (owner) return owner.kind === resource.kind ? [`${namespace}/${owner.name}`] : [];
    return caches
      .cache(resource)
      .list(namespace)
      .filter((set) => !controllerOf(set) && selectorOf(set)?.(labels))
      .map(keyOf);
  };
}

/** Adopts matching orphan pods and releases pods that no longer match. Returns the active adopted pods. */
export async function adoptPods(
  set: KubeObject,
  { cache, client }: Pick<ReconcileContext, 'cache' | 'client'>,
): Promise<Task[]> {
  const selects = selectorOf(set) ?? (() => false);
  const own = cache(Task)
    .ownedBy(set)
    .filter(({ spec }) => spec.job === undefined);
  const orphans = cache(Task).by(orphansIndex, set.metadata.namespace ?? '');
  const setOwners = async (
    task: Task,
    ownerReferences: Task['metadata']['ownerReferences'],
  ): Promise<void> => {
    const { resourceVersion } = task.metadata;
    const body = { metadata: { resourceVersion, ownerReferences } };
    await ignoringChanges(() => client.patch(Task, task.metadata, { type: 'merge', body }));
  };
  for (const task of own.filter(({ metadata }) => !selects(metadata.labels)))
    await setOwners(
      task,
      task.metadata.ownerReferences?.filter(({ uid }) => uid !== set.metadata.uid),
    );
  const adopted = orphans.filter((task) => isActive(task) && selects(task.metadata.labels));
  for (const task of adopted)
    await setOwners(task, [...(task.metadata.ownerReferences ?? []), ownerReference(set)]);
  return [...own.filter((task) => isActive(task) && selects(task.metadata.labels)), ...adopted];
}

/**
 * Deletes pods until at most `most` remain. `pods` are the manually created pods that a ReplicaSet has
 * adopted. Unready pods are deleted first, then the newest.
 */
export async function deleteSurplusPods(
  pods: readonly Task[],
  most: number,
  { client }: Pick<ReconcileContext, 'client'>,
): Promise<void> {
  const createdAt = ({ metadata }: Task): string => metadata.creationTimestamp ?? '';
  const ordered = [...pods].sort(
    (left, right) =>
      Number(isReady(right)) - Number(isReady(left)) || createdAt(left).localeCompare(createdAt(right)),
  );
  for (const { metadata } of ordered.slice(most)) await ignoringChanges(() => client.delete(Task, metadata));
}

export function withAdopted(counts: PodCounts, pods: readonly Task[]): PodCounts {
  const ready = pods.filter(isReady).length;
  return {
    replicas: counts.replicas + pods.length,
    readyReplicas: counts.readyReplicas + ready,
    availableReplicas: counts.availableReplicas + ready,
  };
}

function isActive({ metadata, status }: Task): boolean {
  return metadata.deletionTimestamp === undefined && !isTerminal(status.phase);
}

function isReady({ status }: Task): boolean {
  return status.phase === 'Running' && isConditionTrue(status.conditions, 'Ready');
}
