/**
 * Builds the local PersistentVolume for a PersistentVolumeClaim. The volume is provisioned on the node of the
 * first task that uses the claim. This module also reports how much disk space volumes occupy. Pure
 * functions.
 */

import { resourceAmounts } from '../../meta/quantity.ts';
import { apiVersionOf, names } from '../names.ts';
import { elasticAnnotation, elasticContentOf } from './elastic-volume.ts';
import { encryptsVolumes, localVolumePath } from './encrypted-volume.ts';
import type { PersistentVolume } from './persistent-volume.ts';
import type { PersistentVolumeClaim } from './persistent-volume-claim.ts';
import type { StorageClass } from './storage-class.ts';
import {
  affinityTo,
  isProvisioned,
  localProvisioner,
  localVolumeFinalizer,
  nodeOfVolume,
  provisionedByAnnotation,
  volumeProtection,
} from './volume-names.ts';
import { sizeLimitAnnotation, sizeLimitParameter } from './volume-size.ts';

/**
 * Returns the PersistentVolume to create for a PersistentVolumeClaim. By default, the volume's name is
 * derived from the claim's uid, so retries produce the same volume. The caller sets the volume's uid and
 * creationTimestamp.
 */
export function localVolume(
  { metadata, spec }: Pick<PersistentVolumeClaim, 'metadata' | 'spec'>,
  { reclaimPolicy, parameters }: Pick<StorageClass, 'reclaimPolicy' | 'parameters'>,
  { node, directory, name = `pvc-${metadata.uid ?? ''}` }: { node: string; directory: string; name?: string },
): PersistentVolume {
  const { namespace = '', uid = '' } = metadata;
  const isEncrypted = encryptsVolumes({ parameters });
  const sizeLimit = isEncrypted ? 'hard' : parameters?.[sizeLimitParameter];
  const content = sizeLimit === 'hard' ? undefined : elasticContentOf(metadata);
  const claim = {
    apiVersion: apiVersionOf(names.PersistentVolumeClaim),
    kind: names.PersistentVolumeClaim.kind,
  };
  return {
    apiVersion: apiVersionOf(names.PersistentVolume),
    kind: names.PersistentVolume.kind,
    metadata: {
      name,
      annotations: {
        [provisionedByAnnotation]: localProvisioner,
        ...(content || sizeLimit === 'soft' ? { [sizeLimitAnnotation]: 'soft' } : {}),
        ...(content && { [elasticAnnotation]: content }),
      },
      finalizers: [volumeProtection, localVolumeFinalizer],
    },
    spec: {
      accessModes: spec.accessModes,
      capacity: { storage: spec.resources.requests['storage'] ?? '0' },
      local: { path: localVolumePath(directory, name, isEncrypted) },
      nodeAffinity: affinityTo(node),
      claimRef: { ...claim, namespace, name: metadata.name, uid },
      persistentVolumeReclaimPolicy: reclaimPolicy,
      ...(spec.storageClassName === undefined ? {} : { storageClassName: spec.storageClassName }),
      volumeMode: 'Filesystem',
    },
    status: { phase: 'Pending' },
  };
}

/**
 * Returns the node that holds the volume's disk space. Returns undefined if Gantry did not provision the
 * volume.
 */
export function nodeThatHolds(volume: PersistentVolume): string | undefined {
  return isProvisioned(volume) ? nodeOfVolume(volume) : undefined;
}

export function bytesOf({ spec }: PersistentVolume): number {
  return resourceAmounts(spec.capacity)['storage'] ?? 0;
}
