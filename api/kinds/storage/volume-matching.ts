/**
 * Matches claims to PersistentVolumes that an administrator has created, by the rules of Kubernetes. The scheduler
 * and the claim controller both use this module, so they agree on the volume. Pure functions.
 */
import { matchesLabels, requirementsOf } from '../../meta/label-selector.ts';
import { resourceAmounts } from '../../meta/quantity.ts';
import { dataSourceOf } from './data-source.ts';
import type { PersistentVolume } from './persistent-volume.ts';
import type { PersistentVolumeClaim } from './persistent-volume-claim.ts';

export function isAvailable({ metadata, spec }: PersistentVolume): boolean {
  return spec.claimRef === undefined && metadata.deletionTimestamp === undefined;
}

/**
 * Returns the available volumes that satisfy the claim, best first: those with the fewest access modes, and among
 * them the smallest. A claim with a data source matches none, because it needs a new volume.
 */
export function matchingVolumes(
  claim: PersistentVolumeClaim,
  volumes: Iterable<PersistentVolume>,
): PersistentVolume[] {
  if (dataSourceOf(claim)) return [];
  return [...volumes]
    .filter((volume) => isAvailable(volume) && satisfies(volume, claim))
    .sort(
      (left, right) =>
        left.spec.accessModes.length - right.spec.accessModes.length ||
        storageAmount(left.spec.capacity) - storageAmount(right.spec.capacity) ||
        (left.metadata.name < right.metadata.name ? -1 : 1),
    );
}

function satisfies({ metadata, spec }: PersistentVolume, { spec: wanted }: PersistentVolumeClaim): boolean {
  return (
    (spec.storageClassName ?? '') === (wanted.storageClassName ?? '') &&
    (spec.volumeAttributesClassName ?? '') === (wanted.volumeAttributesClassName ?? '') &&
    spec.volumeMode === wanted.volumeMode &&
    wanted.accessModes.every((mode) => spec.accessModes.includes(mode)) &&
    storageAmount(spec.capacity) >= storageAmount(wanted.resources.requests) &&
    matchesLabels(requirementsOf(wanted.selector ?? {}), metadata.labels)
  );
}

export function storageAmount(list: Record<string, string>): number {
  return resourceAmounts(list)['storage'] ?? 0;
}
