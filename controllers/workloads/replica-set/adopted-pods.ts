/**
 * Adoption of manually created pods. As in Kubernetes, a ReplicaSet adopts ownerless pods that match its
 * selector. Adopted pods count toward its replicas, so its Gantry Job creates that many fewer. A pod that
 * stops matching the selector is released.
 */
import { Task } from '../../../api/kinds/resources.ts';
import { isServing, isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import type { Caches, ReconcileContext } from '../../../client/controller.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';
import { inOrderOfKeeping } from '../job/scale-down-order.ts';
import type { TaskFacts } from '../job/task-facts.ts';
import { claim, type Owner } from '../kubernetes/adoption.ts';
import { orphansIndex } from '../kubernetes/pod-ownership.ts';

export type PodState = Pick<TaskFacts, 'task' | 'ready' | 'available'>;

/** Adopts and releases pods. Returns whether any pod needed a change. */
export function claimPods(owner: Owner, context: ReconcileContext): Promise<boolean> {
  const tasks = context.cache(Task);
  const { namespace = '' } = owner.object.metadata;
  const candidates = [...tasks.ownedBy(owner.object), ...tasks.by(orphansIndex, namespace)].filter(isActive);
  return claim(owner, { resource: Task, candidates }, context);
}

export function adoptedPodsOf(set: KubeObject, { cache }: Caches): PodState[] {
  return cache(Task)
    .ownedBy(set)
    .filter(isActive)
    .map((task) => ({ task, ready: isServing(task), available: isServing(task) }));
}

/**
 * Deletes the adopted pods that a scale-down to `replicas` removes, and returns how many stay. `ofJob` are the
 * pods that the set's job runs. The job controller deletes those.
 */
export async function deleteSurplusPods(
  { adopted, ofJob }: { adopted: readonly PodState[]; ofJob: readonly PodState[] },
  replicas: number,
  { client }: Pick<ReconcileContext, 'client'>,
): Promise<number> {
  if (adopted.length === 0) return 0;
  const all = [...adopted, ...ofJob];
  const removed = new Set(inOrderOfKeeping(all, all).slice(replicas));
  const surplus = adopted.filter((pod) => removed.has(pod));
  for (const { task } of surplus)
    await ignoringChanges(() => client.delete(Task, task.metadata, { cause: 'ScaledDown' }));
  return adopted.length - surplus.length;
}

function isActive({ metadata, status }: Task): boolean {
  return metadata.deletionTimestamp === undefined && !isTerminal(status.phase);
}
