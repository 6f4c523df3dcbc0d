/** Adopts and releases objects by changing their owner references, as Kubernetes controllers do. */
import type { Resource } from '../../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import {
  controllerOf,
  type KubeObject,
  keyOf,
  type OwnerReference,
  ownerReference,
} from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import type { KeyMapping, ReconcileContext } from '../../../client/controller.ts';
import type { ObjectReader } from '../../../client/object-cache.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';
import { possiblySelecting, selectorKeysOf } from '../../toolkit/label-index.ts';
import { labelSelectorOf, selectorOf } from './pod-ownership.ts';

/** The name of a cache index that groups the objects without a controller by namespace. */
export const ownerlessIndex = 'ownerless';
export const ownerlessIn = (object: KubeObject): string[] =>
  controllerOf(object) ? [] : [object.metadata.namespace ?? ''];

/** Returns the objects that `owner` may adopt or release. Needs `ownerlessIndex`. */
export function claimableBy<T extends KubeObject>(owner: KubeObject, cache: ObjectReader<T>): T[] {
  const { namespace = '' } = owner.metadata;
  const owned = cache
    .ownedBy(owner)
    .filter((one) => one.metadata.namespace === namespace && controllerOf(one));
  return [...owned, ...cache.by(ownerlessIndex, namespace)];
}

export interface Owner {
  resource: Resource<KubeObject>;
  object: KubeObject;
}

/**
 * Asks the API server whether the owner still exists and is not being deleted. A stale cache could show an
 * owner that has just orphaned its dependents. If it adopted them again, they would be deleted as garbage.
 */
export async function mayAdopt({ resource, object: { metadata } }: Owner, client: Client): Promise<boolean> {
  const live = await client.get(resource, metadata).catch(undefinedIfNotFound);
  return live?.metadata.uid === metadata.uid && live?.metadata.deletionTimestamp === undefined;
}

/**
 * Adopts the ownerless `candidates` that match the owner's selector, and releases owned ones that do not match.
 * Returns whether any candidate needed a change. The watch events of the changes trigger another reconcile.
 */
export async function claim<T extends KubeObject>(
  owner: Owner,
  { resource, candidates }: { resource: Resource<T>; candidates: readonly T[] },
  { client }: Pick<ReconcileContext, 'client'>,
): Promise<boolean> {
  const selects = selectorOf(owner.object) ?? (() => false);
  const { uid } = owner.object.metadata;
  const changes = candidates.flatMap((object): [T, OwnerReference[]][] => {
    const { labels, deletionTimestamp, ownerReferences = [] } = object.metadata;
    const holder = controllerOf(object);
    if (deletionTimestamp !== undefined) return [];
    if (!holder && selects(labels)) return [[object, [...ownerReferences, ownerReference(owner.object)]]];
    if (holder?.uid !== uid || selects(labels)) return [];
    return [[object, ownerReferences.filter((other) => other.uid !== uid)]];
  });
  if (changes.length === 0) return false;
  if (!(await mayAdopt(owner, client))) return true;
  for (const [{ metadata }, ownerReferences] of changes) {
    const body = { metadata: { resourceVersion: metadata.resourceVersion, ownerReferences } };
    await ignoringChanges(() => client.patch(resource, metadata, { type: 'merge', body }));
  }
  return true;
}

/** Indexes a workload by its selector in `selectorIndex`, so that `adoptersOf` can find it. */
export function workloadSelectorKeys(workload: KubeObject): string[] {
  return selectorKeysOf(workload, labelSelectorOf(workload)?.matchLabels);
}

/** Returns a function that maps an ownerless object to the keys of the workloads that would adopt it. */
export function adoptersOf<T extends KubeObject>(resource: Resource<T>): KeyMapping<KubeObject> {
  return (object, { cache }) =>
    controllerOf(object)
      ? []
      : possiblySelecting(cache(resource), object)
          .filter((workload) => selectorOf(workload)?.(object.metadata.labels))
          .map(keyOf);
}
