/**
 * ReplicaSets that somebody made, and that a Deployment selects: as in Kubernetes, it takes them over as old versions. Each
 * keeps its own job until its pods have made way, step by step, for those of the Deployment.
 */
import { Deployment, Job, ReplicaSet } from '../../api/kinds/resources.ts';
import { controllerOf, keyOf, ownerReference } from '../../api/meta/object-meta.ts';
import type { Caches, KeyMapping, ReconcileContext } from '../../client/controller.ts';
import { resolveCount } from '../../lib/percent.ts';
import { ignoringChanges } from '../ignoring-changes.ts';
import type { PodCounts } from '../workloads/pod-counts.ts';
import { selectorOf } from '../workloads/pod-ownership.ts';
import { hashOf, revisionOf } from './versions.ts';

/** From a ReplicaSet that nobody has to who takes it over. */
export const deploymentsFor: KeyMapping<ReplicaSet> = (set, caches) =>
  controllerOf(set)
    ? []
    : caches
        .cache(Deployment)
        .list(set.metadata.namespace)
        .filter((deployment) => selectorOf(deployment)?.(set.metadata.labels))
        .map(keyOf);

/** True when there was one: its event brings the Deployment back. */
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

/** Whether its pods are not made by the job of its Deployment. */
export function isEarlier(set: ReplicaSet, { cache }: Caches): boolean {
  return hashOf(set) === '' || cache(Job).ownedBy(set).length > 0;
}

export function isEmptied({ spec, status }: ReplicaSet): boolean {
  return spec.replicas === 0 && (status.replicas ?? 0) === 0;
}

export interface Sizes {
  /** Pods of the Deployment's own job. */
  own: number;
  earlier: ReadonlyMap<ReplicaSet, number>;
}

/**
 * How many pods each may have now: together no more than the Deployment may have in an update, and no fewer that are
 * available. Pure.
 */
export function sizesDuring(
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
