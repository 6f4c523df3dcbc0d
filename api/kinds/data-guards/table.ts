/**
 * The data guards. Undo, the rollbacks and pruning apply them through client/rewind-check.ts, and a restore through
 * api/server/backup/guarded-restore.ts. Pure functions.
 *
 * Invariant: none of these commands leads to the loss of volume data, backups, artifacts, or what is needed to read them.
 */
import type { Amendment, DataGuard, Protection, Rewind, Surroundings } from './guard.ts';
import {
  backupPassword,
  earlierImage,
  programState,
  sharedStorageParts,
  storageSecret,
  templateData,
  volumeKey,
} from './needed-state.ts';
import { artifacts, backupRetention, declaredRetention, scaledClaims } from './retention.ts';
import { deletedData, deletionPolicy, missingVolume, repeatedWork } from './stored-data.ts';

export const dataGuards = {
  deletedData,
  deletionPolicy,
  repeatedWork,
  missingVolume,
  scaledClaims,
  backupRetention,
  artifacts,
  declaredRetention,
  programState,
  templateData,
  storageSecret,
  volumeKey,
  backupPassword,
  sharedStorageParts,
  earlierImage,
};
const guards: DataGuard[] = Object.values(dataGuards);

/** The guards that amend concern different kinds, so at most one answers. */
export function amendmentOf(rewind: Rewind, around: Surroundings): Amendment | undefined {
  return guards.map((guard) => guard.amend?.(rewind, around)).find(Boolean);
}

export function refusalOf(rewind: Rewind, around: Surroundings): string | undefined {
  return guards.map((guard) => guard.refuse?.(rewind, around)).find(Boolean);
}

export function warningsOf(rewind: Rewind, around: Surroundings): string[] {
  return guards.flatMap((guard) => guard.warn?.(rewind, around) ?? []).map((text) => `warning: ${text}`);
}

export function protectionsOf(rewind: Rewind, around: Surroundings): Protection[] {
  return guards.flatMap((guard) => guard.protect?.(rewind, around) ?? []);
}
