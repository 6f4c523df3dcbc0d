/**
 * Interprets the backups that share a claim's name. A newer backup does not always supersede an older one: the claim
 * may have been created again, or have lost its data. Pure functions.
 */
import type { ObjectMeta } from '../../meta/object-meta.ts';
import { wholeUnits } from '../../meta/quantity.ts';
import { backupTimeMs } from './backup-names.ts';
import type { VolumeBackup } from './volume-backup.ts';

/**
 * Reports whether a backup is of this claim, and not of an earlier claim with the same name. A backup that has not
 * started, or that an earlier release made, records no claim UID. It counts if it is not older than the claim.
 */
export function isOfClaim(backup: VolumeBackup, { metadata }: { metadata: ObjectMeta }): boolean {
  const { uid } = backup.status.claim ?? {};
  return uid === undefined
    ? backupTimeMs(backup) >= (Date.parse(metadata.creationTimestamp ?? '') || 0)
    : uid === metadata.uid;
}

/** A volume whose data shrinks below this fraction of its previous backup's size may have been wiped. */
const wipedShare = 0.1;

/**
 * Finds the latest point at which the data shrank so much that it may have been wiped, and returns the backup just
 * before that point. `backups` are ordered newest first.
 */
export function lastBeforeShrinking(backups: readonly VolumeBackup[]): VolumeBackup | undefined {
  const sizeOf = ({ status }: VolumeBackup): number => status.sizeBytes ?? 0;
  return backups.find((one, index) => index > 0 && sizeOf(backups[index - 1]!) < sizeOf(one) * wipedShare);
}

/**
 * Returns the backups of one claim that no retention may delete, because they can hold data that the newer ones
 * lack. `backups` are ordered newest first.
 */
export function irreplaceableBackups(backups: readonly VolumeBackup[]): VolumeBackup[] {
  const volumeOf = (backup?: VolumeBackup): string | undefined => backup?.status.claim?.volumeName;
  const ofFormerVolume = backups.find((one) => volumeOf(one) && volumeOf(one) !== volumeOf(backups[0]));
  const full = lastBeforeShrinking(backups);
  // Also keep the first backup after the data shrank. If only a later, larger backup remained for comparison, the
  // drop might no longer look like a wipe, and the full backup would lose its protection.
  const shrunk = full && backups[backups.indexOf(full) - 1];
  return [ofFormerVolume, full, shrunk].filter((one) => one !== undefined);
}

const mebibyte = 1024 ** 2;

/** Returns the size of a volume for the backup's files: `claimBytes` if they fit, or else with room to spare. */
export function restoredVolumeBytes({ status }: Pick<VolumeBackup, 'status'>, claimBytes: number): number {
  const { restoreBytes = 0 } = status;
  return restoreBytes <= claimBytes ? claimBytes : withRoomToSpare(restoreBytes);
}

/**
 * Returns the size of a new claim for a backup. If the backup does not record the size of its claim, the result is
 * twice the size of its files.
 */
export function newClaimBytes(backup: VolumeBackup): number {
  const { claim, sizeBytes = 0 } = backup.status;
  if (claim) return restoredVolumeBytes(backup, wholeUnits(claim.storage));
  const gibibyte = 1024 * mebibyte;
  return Math.max(1, Math.ceil((2 * sizeBytes) / gibibyte)) * gibibyte;
}

/** Adds a margin to the size of the files, because the file system needs space for its own metadata. */
function withRoomToSpare(bytes: number): number {
  return (Math.ceil((bytes * 1.1) / mebibyte) + 64) * mebibyte;
}
