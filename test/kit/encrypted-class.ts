/** A StorageClass whose volumes are encrypted. */
import type { StorageClass } from '../../api/kinds/resources.ts';
import { encryptedParameter } from '../../api/kinds/storage/encrypted-volume.ts';
import { localProvisioner } from '../../api/kinds/storage/volume-names.ts';

export const encryptedClass: StorageClass = {
  apiVersion: 'storage.k8s.io/v1',
  kind: 'StorageClass',
  metadata: { name: 'encrypted' },
  provisioner: localProvisioner,
  reclaimPolicy: 'Delete',
  volumeBindingMode: 'WaitForFirstConsumer',
  allowVolumeExpansion: true,
  parameters: { [encryptedParameter]: 'true' },
};
