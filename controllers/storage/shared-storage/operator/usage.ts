/** Writes the usage of each shared volume to its claim, where alerts and automatic growth read it. */
import { PersistentVolume, PersistentVolumeClaim } from '../../../../api/kinds/resources.ts';
import { bytesOf } from '../../../../api/kinds/storage/local-volume.ts';
import { isSharedVolume } from '../../../../api/kinds/storage/shared-storage.ts';
import { annotatedBytes, usedBytesAnnotation } from '../../../../api/kinds/storage/volume-size.ts';
import { type ControllerDefinition, controller } from '../../../../client/controller.ts';
import { ignoringChanges } from '../../../toolkit/ignoring-changes.ts';
import type { Subvolumes } from './subvolumes.ts';
import { sharedVolumeOf } from './volume-objects.ts';

const shortestIntervalMs = 60_000;
/** Each measurement starts a process, so the interval grows with the number of volumes. */
const intervalPerVolumeMs = 3000;
/** The share of a volume's size by which its usage must change before the claim is updated. */
const notableShare = 0.01;

export function usageController(subvolumes: Subvolumes): ControllerDefinition {
  return controller(PersistentVolumeClaim)
    .when((change) => change.type !== 'updated' || change.old.status.phase !== change.object.status.phase)
    .reads(PersistentVolume)
    .options({ name: 'shared-usage', concurrency: 1, backoff: { baseMs: 10_000, maxMs: 300_000 } })
    .reconcile(async (claim, context) => {
      const volume = claim.status.phase === 'Bound' && sharedVolumeOf(claim, context);
      if (!volume) return undefined;
      const used = await subvolumes.usedBytes(volume.metadata.name);
      const known = annotatedBytes(claim, usedBytesAnnotation);
      if (known === undefined || Math.abs(used - known) >= bytesOf(volume) * notableShare) {
        const body = { metadata: { annotations: { [usedBytesAnnotation]: `${used}` } } };
        await ignoringChanges(() =>
          context.client.patch(PersistentVolumeClaim, claim.metadata, { type: 'merge', body }),
        );
      }
      const count = context.cache(PersistentVolume).list().filter(isSharedVolume).length;
      return { requeueAfterMs: Math.max(shortestIntervalMs, count * intervalPerVolumeMs) };
    });
}
