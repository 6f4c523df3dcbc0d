/**
 * Guards the Secrets that hold the keys of encrypted volumes (design 0144). The rules apply to administrators and
 * controllers too, because the data cannot be read without its key. Each function throws ApiError.
 */
import { sameJson } from '../../../lib/json.ts';
import { volumeNameOfKey } from '../../kinds/storage/encrypted-volume.ts';
import { localVolumeFinalizer, mountErrorOf, volumeWithClaim } from '../../kinds/storage/volume-names.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { volumeOfKey } from '../access/node-references.ts';
import type { Call } from '../call.ts';

export function admitVolumeKey({ backend }: Call, secret: AnyObject, old?: AnyObject): void {
  if (volumeNameOfKey(secret.metadata) === undefined) return;
  if (backend.secretKeys?.isEncrypting === false)
    throw new ApiError(
      'ServiceUnavailable',
      "a volume's key cannot be stored until the cluster encrypts its Secrets, ten minutes after its last server was upgraded",
    );
  const volume = volumeOfKey(backend.cache, secret.metadata);
  // If the node cannot unlock the volume, an administrator must be able to put the right key back.
  if (!old || !volume || sameJson(secret['data'], old['data']) || mountErrorOf(volume) !== undefined) return;
  throw new ApiError(
    'Forbidden',
    `Secret ${secret.metadata.name} cannot change, because it holds the key of volume ${volumeWithClaim(volume)}`,
  );
}

/** While a volume exists, its key can be deleted only in the last step of deleting its data. */
export function admitVolumeKeyDeletion({ backend }: Call, { metadata }: AnyObject): void {
  const volume = volumeOfKey(backend.cache, metadata);
  if (!volume) return;
  const { deletionTimestamp, finalizers = [] } = volume.metadata;
  const isReclaimed = deletionTimestamp !== undefined && finalizers.join() === localVolumeFinalizer;
  if (isReclaimed && volume.spec.persistentVolumeReclaimPolicy === 'Delete') return;
  throw new ApiError(
    'Forbidden',
    `Secret ${metadata.name} holds the key of volume ${volumeWithClaim(volume)}; delete the volume first`,
  );
}
