/** Finds the volumes that would be lost with a node, and refuses its removal while claims still use them. */
import { imageRegistry, isReplicaKey, isReplicatedClaim } from '../../api/kinds/images/registry-names.ts';
import { PersistentVolume, PersistentVolumeClaim } from '../../api/kinds/resources.ts';
import { type ClaimedVolume, isEphemeral, whyNotMovable } from '../../api/kinds/storage/move-rules.ts';
import { isSharedStore } from '../../api/kinds/storage/shared-storage.ts';
import {
  isDataMissing,
  isUnconfirmed,
  nodeWithDataOf,
  volumeWithClaim,
} from '../../api/kinds/storage/volume-names.ts';
import { ApiError, undefinedIf } from '../../api/meta/api-error.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { uncheckedNote } from '../../client/unchecked-note.ts';
import { claimsText } from '../plan/volume-moves.ts';

const overrideHint = 'To remove the node anyway, which makes its claims Lost, pass --keep-volumes';

export interface VolumeCheck {
  client: Client;
  /** Reports a skipped check, because a user may be allowed to remove nodes but not to list storage. */
  onUnchecked: (message: string) => void;
}

export async function volumesWithDataOn(check: VolumeCheck, node: string): Promise<PersistentVolume[]> {
  const volumes = await check.client
    .list(PersistentVolume, { fieldSelector: `spec.nodeName=${node}` })
    .catch(undefinedIf('Forbidden'));
  if (!volumes) {
    check.onUnchecked(uncheckedNote(PersistentVolume, `whether node ${node} holds the data of volumes`));
    return [];
  }
  return volumes.items.filter((volume) => nodeWithDataOf(volume) !== undefined && !isSharedStore(volume));
}

/** Throws ApiError Conflict if the node has a claim's volume that no drain can move. */
export async function refuseUnmovableClaims(check: VolumeCheck, node: string): Promise<void> {
  const problems = (await claimsOn(check, node)).flatMap(({ claim, volume }) => {
    const why = whyNotMovable(claim, volume);
    return why === undefined ? [] : [`claim ${keyOf(claim)} ${why}`];
  });
  if (problems.length === 0) return;
  throw new ApiError(
    'Conflict',
    `node ${node} was not removed, because its volumes cannot all move: ${problems.join('; ')}. Copy the data elsewhere and delete the claims. ${overrideHint}`,
  );
}

/** Throws ApiError Conflict if the node still has a claim's volume after its drain. */
export async function refuseRemainingClaims(check: VolumeCheck, node: string): Promise<void> {
  const claims = (await claimsOn(check, node)).map(({ claim }) => keyOf(claim));
  if (claims.length > 0) throw notMovedError(node, claims);
}

/**
 * Throws ApiError Conflict if the drained node has images that the other replica of the registry lacks. Such a volume
 * cannot move to the other replica's node, so even a script must not leave it behind unasked.
 */
export async function refuseUncopiedImages(check: VolumeCheck, node: string): Promise<void> {
  const own = (await claimsOn(check, node)).find(({ claim }) => isReplicaKey(claim.metadata));
  if (!own) return;
  const { items } = await check.client.list(PersistentVolumeClaim, { namespace: imageRegistry.namespace });
  const bound = items.filter(({ metadata, status }) => isReplicaKey(metadata) && status.phase === 'Bound');
  if (bound.length < 2) return;
  throw new ApiError(
    'Conflict',
    `node ${node} was not removed, because it may have the only copy of some stored images. Uncordon it, and run the command again when 'gantry doctor' reports no such images. ${overrideHint}`,
  );
}

/** Throws ApiError Conflict if a node that became unreachable during its drain is known to hold a claim's data. */
export async function refuseStrandedClaims(check: VolumeCheck, node: string): Promise<void> {
  const claims = (await claimsOn(check, node))
    .filter(({ volume }) => !isUnconfirmed(volume))
    .map(({ claim }) => keyOf(claim));
  if (claims.length === 0) return;
  throw new ApiError(
    'Conflict',
    `node ${node} was not removed and stays cordoned, because it became unreachable and ${claimsText(claims)} did not move. Run the command again when the node is Ready. ${overrideHint}`,
  );
}

export function notMovedError(node: string, claims: readonly string[]): ApiError {
  return new ApiError(
    'Conflict',
    `node ${node} was not removed and stays cordoned, because ${claimsText(claims)} did not move. Fix the cause and run the command again. ${overrideHint}`,
  );
}

/** Returns the claims that have their data on the node, except those that are ephemeral, replicated or being deleted. */
async function claimsOn(check: VolumeCheck, node: string): Promise<ClaimedVolume[]> {
  const volumes = (await volumesWithDataOn(check, node)).filter((volume) => !isDataMissing(volume));
  if (volumes.length === 0) return [];
  const claims = await check.client.list(PersistentVolumeClaim).catch(undefinedIf('Forbidden'));
  if (!claims) {
    const question = `whether claims still need the data of ${volumes.map(volumeWithClaim).join(', ')} on node ${node}`;
    check.onUnchecked(`${uncheckedNote(PersistentVolumeClaim, question)} in all namespaces`);
    return [];
  }
  return claims.items.flatMap((claim) => {
    const volume = volumes.find(({ spec }) => spec.claimRef?.uid === claim.metadata.uid);
    const isNeeded = !isEphemeral(claim) && !isReplicatedClaim(claim) && !claim.metadata.deletionTimestamp;
    return volume && isNeeded ? [{ claim, volume }] : [];
  });
}
