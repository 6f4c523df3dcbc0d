/**
 * Adoption of pre-existing ReplicaSets. As in Kubernetes, a Deployment adopts ownerless ReplicaSets that
 * match its selector and treats them as old revisions. Each adopted ReplicaSet keeps its own Gantry Job until
 * the rollout has replaced its pods.
 */
import { Deployment, Job, ReplicaSet } from '../../api/kinds/resources.ts';
import { controllerOf, keyOf, ownerReference } from '../../api/meta/object-meta.ts';
import type { Caches, KeyMapping, ReconcileContext } from '../../client/controller.ts';
import { resolveCount } from '../../lib/percent.ts';
import { ignoringChanges } from '../ignoring-changes.ts';
import type { PodCounts } from '../workloads/pod-counts.ts';
import { selectorOf } from '../workloads/pod-ownership.ts';
import { hashOf, revisionOf } from './versions.ts';

/** Maps an ownerless ReplicaSet to the keys of the Deployments whose selectors match it. */
export const deploymentsFor: KeyMapping<ReplicaSet> = (set, caches) =>
  controllerOf(set)
    ? []
    : caches
        .cache(Deployment)
        .list(set.metadata.namespace)
        .filter((deployment) => selectorOf(deployment)?.(set.metadata.labels))
        .map(keyOf);

/**
 * Adopts the ownerless ReplicaSets that match the Deployment's selector. Returns true if there were any. In
 * that case, the watch events for the adopted ReplicaSets trigger another reconcile.
 */
export async function adoptSets(
  deployment: Deployment,
  { cache, client }: Pick<ReconcileContext, 'cache' | 'client'>,
): Promise<boolean> {
  const selects = selectorOf(deployment) ?? (() => false);
  const orphans = cache(ReplicaSet)
    .list(deployment.metadata.namespace)
    .filter((set) => !controllerOf(set) && !set.metadata.deletionTimestamp && selects(set.metadata.labels));
  for (const { metadata } of orphans) {
    const { resourceVersion, ownerReferences = [] } = metadata;
    const body = {
      metadata: { resourceVersion, ownerReferences: [...ownerReferences, ownerReference(deployment)] },
    };
    await ignoringChanges(() => client.patch(ReplicaSet, metadata, { type: 'merge', body }));
  }
  return orphans.length > 0;
}

/**
 * Returns whether the Deployment adopted this ReplicaSet instead of creating it. A Deployment normally runs
 * its pods through one Gantry Job. The pods of an adopted ReplicaSet are not part of that Job.
 */
export function isAdoptedSet(set: ReplicaSet, { cache }: Caches): boolean {
  return hashOf(set) === '' || cache(Job).ownedBy(set).length > 0;
}

export function isEmptied({ spec, status }: ReplicaSet): boolean {
  return spec.replicas === 0 && (status.replicas ?? 0) === 0;
}

export interface Sizes {
  /**
   * The number of replicas for the Gantry Job that runs the Deployment's pods. This excludes the replicas of
   * adopted ReplicaSets.
   */
  own: number;
  earlier: ReadonlyMap<ReplicaSet, number>;
}

/**
 * Returns the replica counts for the current step of a Deployment's rollout. There is one count for the
 * Gantry Job that runs the Deployment's pods, and one for each ReplicaSet that the Deployment has adopted.
 * Together, the counts respect maxSurge and maxUnavailable. Has no side effects.
 */
export function rolloutSizes(
  { spec: { replicas, strategy, paused } }: Deployment,
  earlier: readonly ReplicaSet[],
  { replicas: own, availableReplicas }: PodCounts,
): Sizes {
  const live = earlier.reduce(
    (sum, { spec, status }) => sum + Math.max(spec.replicas, status.replicas ?? 0),
    0,
  );
  if (paused) return { own, earlier: new Map() };
  const { maxSurge = 0, maxUnavailable = '100%' } = strategy.rollingUpdate ?? {};
  const surge = resolveCount(maxSurge, replicas, 'up');
  const away = Math.max(resolveCount(maxUnavailable, replicas, 'down'), surge === 0 ? 1 : 0);
  const mustEmpty = strategy.type === 'Recreate' && live > 0;
  let kept = Math.max(0, replicas - away - availableReplicas);
  const newestFirst = [...earlier].sort((left, right) => (revisionOf(left) < revisionOf(right) ? 1 : -1));
  const sizes = newestFirst.map((set): [ReplicaSet, number] => {
    const size = Math.min(set.spec.replicas, kept);
    kept -= size;
    return [set, size];
  });
  return {
    own: mustEmpty ? 0 : Math.max(0, Math.min(replicas, replicas + surge - live)),
    earlier: new Map(sizes),
  };
}

export async function resize(
  sizes: Sizes['earlier'],
  { client }: Pick<ReconcileContext, 'client'>,
): Promise<void> {
  for (const [set, replicas] of sizes)
    if (set.spec.replicas !== replicas)
      await ignoringChanges(() => client.update(ReplicaSet, { ...set, spec: { ...set.spec, replicas } }));
}
