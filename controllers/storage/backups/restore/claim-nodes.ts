/** Finds the node on which each claim has its volume, or will have it once its restore has ended. */
import {
  PersistentVolume,
  type PersistentVolumeClaim,
  VolumeRestore,
} from '../../../../api/kinds/resources.ts';
import { holderOf } from '../../../../api/kinds/storage/claim-hold.ts';
import { nodeOfVolume, selectedNodeOf } from '../../../../api/kinds/storage/volume-names.ts';
import { keyOf } from '../../../../api/meta/object-meta.ts';
import type { Caches } from '../../../../client/controller.ts';
import { holderPrefix, stagingName } from './decide.ts';

/** Returns the key of the VolumeRestore that holds the claim, or an empty list if none does. */
export function holdingRestore(claim: PersistentVolumeClaim): string[] {
  const holder = holderOf(claim);
  return holder?.startsWith(holderPrefix)
    ? [`${claim.metadata.namespace}/${holder.slice(holderPrefix.length)}`]
    : [];
}

/** Returns the nodes by claim key. Claims that are tied to no node are left out. */
export function nodesOfClaims(
  claims: readonly PersistentVolumeClaim[],
  { cache }: Caches,
): Map<string, string> {
  const [present, staged] = [new Map<string, string>(), new Map<string, string>()];
  for (const claim of claims) {
    const volume = cache(PersistentVolume).get(claim.spec.volumeName ?? '');
    const node = volume ? nodeOfVolume(volume) : selectedNodeOf(claim);
    const restore = cache(VolumeRestore).get(holdingRestore(claim)[0] ?? '');
    if (node === undefined) continue;
    if (restore && stagingName(restore) === claim.metadata.name)
      staged.set(`${claim.metadata.namespace}/${restore.spec.claimName}`, node);
    else present.set(keyOf(claim), node);
  }
  return new Map([...present, ...staged]);
}
