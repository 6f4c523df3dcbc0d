/** A PersistentVolumeClaim as a data source: a clone, or the source of a snapshot. */

import { PersistentVolume, PersistentVolumeClaim } from '../../../../api/kinds/resources.ts';
import { isUnpopulated } from '../../../../api/kinds/storage/data-source.ts';
import { isEncryptedVolume } from '../../../../api/kinds/storage/encrypted-volume.ts';
import { bytesOf } from '../../../../api/kinds/storage/local-volume.ts';
import { nodeOfVolume } from '../../../../api/kinds/storage/volume-names.ts';
import type { Caches } from '../../../../client/controller.ts';
import { requiredNode } from '../required-node.ts';
import type { DataSource, SourceProblem } from './source.ts';
import { copyOf } from './volume-copy.ts';

export const claimSource: DataSource<PersistentVolumeClaim> = {
  resource: PersistentVolumeClaim,
  resolve(claim, caches) {
    const volume = readableVolumeOf(claim, caches);
    if ('reason' in volume) return volume;
    if (volume.spec.csi) {
      const message = `PersistentVolumeClaim ${JSON.stringify(claim.metadata.name)} belongs to a CSI driver; use a StorageClass of that driver to clone it`;
      return { reason: 'UnsupportedSource', message };
    }
    const home = nodeOfVolume(volume);
    return {
      bytes: bytesOf(volume),
      isEncrypted: isEncryptedVolume(volume),
      node: home ?? requiredNode(claim, caches),
      volume,
      caveat:
        home === undefined
          ? 'several nodes can mount the source, so the copy is consistent only if no task writes to it meanwhile'
          : undefined,
      work: () => copyOf(volume.metadata.name, { pointInTime: true }),
    };
  },
};

/** Returns the volume that holds a claim's data, or why there is none. */
export function readableVolumeOf(
  { metadata, spec, status }: PersistentVolumeClaim,
  { cache }: Caches,
): PersistentVolume | SourceProblem {
  const volume = cache(PersistentVolume).get(spec.volumeName ?? '');
  // A tenant can write any name into spec.volumeName. Only the volume's claimRef proves whose it is.
  const isOwn = volume !== undefined && volume.spec.claimRef?.uid === metadata.uid;
  if (isOwn && status.phase === 'Bound' && !isUnpopulated(volume)) return volume;
  const state = status.phase === 'Lost' ? 'has lost its data' : 'has no volume with data yet';
  return {
    reason: 'SourceNotReady',
    message: `PersistentVolumeClaim ${JSON.stringify(metadata.name)} ${state}`,
  };
}
