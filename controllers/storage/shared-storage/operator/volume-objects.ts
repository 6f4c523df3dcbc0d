/** Builds the PersistentVolume and the Secret of a shared volume, and updates the monitor addresses in the Secrets. */
import {
  PersistentVolume,
  type PersistentVolumeClaim,
  Secret,
  type StorageClass,
} from '../../../../api/kinds/resources.ts';
import { dataSourceOf, unpopulatedAnnotation } from '../../../../api/kinds/storage/data-source.ts';
import {
  isSharedVolume,
  type Monitor,
  monitorsSecretKey,
  sharedProvisioner,
  sharedStorage,
} from '../../../../api/kinds/storage/shared-storage.ts';
import { provisionedByAnnotation } from '../../../../api/kinds/storage/volume-names.ts';
import type { Draft, ObjectKey } from '../../../../client/client.ts';
import type { Caches, ReconcileContext } from '../../../../client/controller.ts';
import { ignoringChanges } from '../../../toolkit/ignoring-changes.ts';
import { monitorAddress } from '../ceph-config.ts';

/** Finalizer on PersistentVolume, set by the shared storage operator. Waits for the reclaim policy. */
export const sharedVolumeFinalizer = 'gantry.dev/shared-volume';

/** The name of the PersistentVolume, and of its subvolume and user in Ceph. */
export const volumeNameOf = ({ metadata }: PersistentVolumeClaim): string => `pvc-${metadata.uid}`;

/** Returns the shared volume that belongs to the claim. A tenant can put any name into `spec.volumeName`. */
export function sharedVolumeOf(
  claim: PersistentVolumeClaim,
  { cache }: Caches,
): PersistentVolume | undefined {
  const volume = cache(PersistentVolume).get(claim.spec.volumeName ?? volumeNameOf(claim));
  const isOwn = volume && isSharedVolume(volume) && volume.spec.claimRef?.uid === claim.metadata.uid;
  return isOwn ? volume : undefined;
}

export const secretOf = (volume: string): ObjectKey => ({
  namespace: sharedStorage.namespace,
  name: `shared-${volume}`,
});

const monitorData = (monitors: readonly Monitor[]): Record<string, string> => ({
  [monitorsSecretKey]: monitors.map(monitorAddress).join(),
});

export function volumeSecret(volume: string, key: string, monitors: readonly Monitor[]): Draft<Secret> {
  return { metadata: secretOf(volume), stringData: { key, ...monitorData(monitors) } };
}

export function sharedVolume(
  claim: PersistentVolumeClaim,
  { metadata: { name: storageClassName }, reclaimPolicy }: StorageClass,
  { path, monitors }: { path: string; monitors: readonly Monitor[] },
): Draft<PersistentVolume> {
  const { apiVersion, kind, metadata, spec } = claim;
  const name = volumeNameOf(claim);
  return {
    metadata: {
      name,
      annotations: {
        [provisionedByAnnotation]: sharedProvisioner,
        ...(dataSourceOf(claim) ? { [unpopulatedAnnotation]: 'true' } : {}),
      },
      finalizers: [sharedVolumeFinalizer],
    },
    spec: {
      accessModes: spec.accessModes,
      capacity: { storage: spec.resources.requests['storage'] },
      cephfs: { monitors: monitors.map(monitorAddress), path, user: name, secretRef: secretOf(name) },
      claimRef: { apiVersion, kind, namespace: metadata.namespace, name: metadata.name, uid: metadata.uid },
      persistentVolumeReclaimPolicy: reclaimPolicy,
      storageClassName,
    },
  };
}

/** A volume's spec never changes, so new mounts read the current monitors from its Secret. */
export async function updateMonitorsInSecrets(
  monitors: readonly Monitor[],
  { cache, client }: ReconcileContext,
): Promise<void> {
  const patch = { type: 'merge', body: { stringData: monitorData(monitors) } } as const;
  for (const { metadata } of cache(PersistentVolume).list().filter(isSharedVolume))
    await ignoringChanges(() => client.patch(Secret, secretOf(metadata.name), patch));
}
