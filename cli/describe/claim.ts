/** Describes a PersistentVolumeClaim: its usage and size limit, followed by its spec, status and conditions. */

import type { PersistentVolumeClaim } from '../../api/kinds/resources.ts';
import { encryptedAnnotation } from '../../api/kinds/storage/encrypted-volume.ts';
import { sizeLimitAnnotation, usageText } from '../../api/kinds/storage/volume-size.ts';
import { conditionEntries } from './conditions.ts';
import { metadataEntries, valueEntries } from './generic.ts';
import { type Entry, line } from './outline.ts';

const limitTexts = new Map([
  ['hard', 'hard (writes fail when the volume is full)'],
  ['soft', 'soft (tasks that overfill the volume are evicted)'],
]);

export function describeClaim(claim: PersistentVolumeClaim, nowMs: number): Entry[] {
  const { conditions, ...status } = claim.status;
  // A user can set the annotation too. Gantry corrects it once the claim has a volume.
  const isEncrypted =
    status.phase !== 'Pending' && claim.metadata.annotations?.[encryptedAnnotation] === 'true';
  return [
    ...metadataEntries(claim, nowMs),
    ...line('Used', usageText(claim)),
    ...line('Size limit', limitTexts.get(claim.metadata.annotations?.[sizeLimitAnnotation] ?? '')),
    ...line('Encrypted', isEncrypted ? 'yes' : undefined),
    ...valueEntries({ spec: claim.spec, status }),
    ...conditionEntries(conditions, nowMs),
  ];
}
