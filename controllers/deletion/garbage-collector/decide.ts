/**
 * Decides what the garbage collector does with one object, based on its owners and dependents. Pure
 * functions.
 *
 * - Background: once an owner is deleted, the dependent is deleted too. If the dependent has other owners,
 *   only the reference is removed.
 * - Foreground: the dependents of a terminating owner are deleted, then the owner's finalizer is removed.
 * - Orphan: the references to a terminating owner are removed from its dependents, then the owner's finalizer
 *   is removed.
 *
 * Invariant: an object is never deleted as garbage while one of its owners exists or cannot be looked up.
 */
import type { KubeObject, OwnerReference } from '../../../api/meta/object-meta.ts';

/**
 * The finalizers that the API server adds to an object deleted with propagationPolicy Foreground or Orphan.
 */
export const foregroundFinalizer = 'foregroundDeletion';
export const orphanFinalizer = 'orphan';

export type OwnerState = 'present' | 'absent' | 'unknown';

export type CollectionAction =
  | { type: 'keep' }
  | { type: 'delete' }
  /**
   * Remove the object's references to the listed owners, which have been deleted. The object itself is kept,
   * because it has other owners that still exist.
   */
  | { type: 'forget'; owners: readonly OwnerReference[] }
  | { type: 'deleteDependents'; dependents: readonly KubeObject[] }
  | { type: 'orphanDependents'; dependents: readonly KubeObject[] }
  /** Remove the finalizer so that the owner's deletion can complete. */
  | { type: 'release'; finalizer: string };

export function decideChild(
  { metadata }: KubeObject,
  stateOf: (owner: OwnerReference) => OwnerState,
): CollectionAction {
  const owners = metadata.ownerReferences ?? [];
  if (owners.length === 0 || metadata.deletionTimestamp !== undefined) return { type: 'keep' };
  const gone = owners.filter((owner) => stateOf(owner) === 'absent');
  if (gone.length === owners.length) return { type: 'delete' };
  const isSure = owners.every((owner) => stateOf(owner) !== 'unknown');
  return gone.length > 0 && isSure ? { type: 'forget', owners: gone } : { type: 'keep' };
}

/**
 * Returns the foreground or orphan finalizer that blocks a terminating object's deletion, or undefined if
 * there is none.
 */
export function blockingFinalizer({ metadata }: KubeObject): string | undefined {
  if (metadata.deletionTimestamp === undefined) return undefined;
  return metadata.finalizers?.find((name) => name === foregroundFinalizer || name === orphanFinalizer);
}

export function decideOwner(
  finalizer: string,
  dependents: readonly KubeObject[],
  uid: string,
): CollectionAction {
  if (finalizer === orphanFinalizer) {
    return dependents.length > 0 ? { type: 'orphanDependents', dependents } : { type: 'release', finalizer };
  }
  const staying = dependents.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  if (staying.length > 0) return { type: 'deleteDependents', dependents: staying };
  const isBlocked = dependents.some(({ metadata }) =>
    metadata.ownerReferences?.some((owner) => owner.uid === uid && owner.blockOwnerDeletion === true),
  );
  return isBlocked ? { type: 'keep' } : { type: 'release', finalizer };
}

/** Returns a copy of the object with its ownerReferences to `uid` removed. */
export function withoutOwner<T extends KubeObject>(object: T, uid: string): T {
  const { ownerReferences = [], ...metadata } = object.metadata;
  const kept = ownerReferences.filter((owner) => owner.uid !== uid);
  return { ...object, metadata: kept.length > 0 ? { ...metadata, ownerReferences: kept } : metadata };
}
