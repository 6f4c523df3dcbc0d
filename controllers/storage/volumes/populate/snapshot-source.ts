/** A local VolumeSnapshot as a data source. */

import { PersistentVolume, VolumeSnapshot, VolumeSnapshotContent } from '../../../../api/kinds/resources.ts';
import { isEncryptedVolume } from '../../../../api/kinds/storage/encrypted-volume.ts';
import { bytesOf } from '../../../../api/kinds/storage/local-volume.ts';
import { localProvisioner, nodeOfVolume } from '../../../../api/kinds/storage/volume-names.ts';
import type { DataSource } from './source.ts';
import { copyOf } from './volume-copy.ts';

export const snapshotSource: DataSource<VolumeSnapshot> = {
  resource: VolumeSnapshot,
  reads: [VolumeSnapshotContent],
  resolve({ metadata, status }, { cache }) {
    const what = `VolumeSnapshot ${JSON.stringify(metadata.name)}`;
    const cause = status?.error?.message ? `: ${status.error.message}` : '';
    const notReady = { reason: 'SourceNotReady', message: `${what} is not ready to use${cause}` };
    const content = cache(VolumeSnapshotContent).get(status?.boundVolumeSnapshotContentName ?? '');
    if (!status?.readyToUse || !content || content.spec.volumeSnapshotRef.uid !== metadata.uid)
      return notReady;
    if (content.spec.driver !== localProvisioner) {
      const message = `${what} belongs to the CSI driver ${content.spec.driver}; use a StorageClass of that driver`;
      return { reason: 'UnsupportedSource', message };
    }
    const volume = cache(PersistentVolume).get(content.status?.snapshotHandle ?? '');
    if (!volume || volume.spec.claimRef?.uid !== content.metadata.uid) return notReady;
    // Nothing writes to a snapshot, so the copy needs no point-in-time view.
    const work = () => copyOf(volume.metadata.name, { pointInTime: false });
    return {
      bytes: bytesOf(volume),
      isEncrypted: isEncryptedVolume(volume),
      node: nodeOfVolume(volume),
      work,
    };
  },
};
