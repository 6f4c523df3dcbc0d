/** Names and helpers for volume backups, which clients can use without loading the schemas. */
import { type Condition, conditionOf } from '../../meta/conditions.ts';
import { type LabelSelector, matchesLabels, requirementsOf } from '../../meta/label-selector.ts';
import type { ObjectMeta } from '../../meta/object-meta.ts';

export const defaultTargetName = 'default';

/** The keys of a BackupTarget's Secret. */
export const targetSecretKeys = {
  password: 'password',
  accessKeyId: 'accessKeyId',
  secretAccessKey: 'secretAccessKey',
  sessionToken: 'sessionToken',
  ca: 'ca.crt',
  httpsProxy: 'httpsProxy',
  httpProxy: 'httpProxy',
  noProxy: 'noProxy',
} as const;

/** Finalizer on VolumeBackup, set by the API server. Keeps it until its data is deleted from the target. */
export const backupFinalizer = 'gantry.dev/backup-data';

/**
 * Label on VolumeBackup, set by the backup schedule controller. The name of the schedule. Retention applies only to
 * backups that have this label.
 */
export const scheduleLabel = 'gantry.dev/backup-schedule';

/** Annotation on PersistentVolumeClaim, set by the backup controller. When the last completed backup began. */
export const lastBackupAnnotation = 'gantry.dev/last-backup';

/**
 * Annotation on VolumeRestore, set by `gantry volume restore`. Makes the restore fail if the claim has its data
 * back before the switch.
 */
export const onlyIfLostAnnotation = 'gantry.dev/only-if-lost';

/** The condition that is False on a backup whose files need a larger volume than the claim had. */
export const fitsCondition = 'FitsClaim';

/** Returns the directory of a namespace's repositories in a target. */
export function repositoryDirectory({ name, uid }: Pick<ObjectMeta, 'name' | 'uid'>): string {
  return `${name}.${uid}`;
}

/** Matches a result of `repositoryDirectory`. */
export const directoryPattern = '^[a-z0-9][-a-z0-9]{0,62}\\.[-a-z0-9]{1,36}$';

interface Operation {
  metadata: ObjectMeta;
  status: { phase: string; startTime?: string };
}

/** Reports whether a backup or a restore has stopped running and will not run again. */
export function hasEnded({ status }: Operation): boolean {
  return ['Completed', 'Failed', 'Unknown', 'Missing'].includes(status.phase);
}

/** Reports whether a backup waits for its target to confirm that it exists. */
export function isUnconfirmed(backup: Operation & { spec: { source?: object } }): boolean {
  const isNewImport = backup.spec.source !== undefined && !hasEnded(backup);
  return (isNewImport || backup.status.phase === 'Unknown') && !backup.metadata.deletionTimestamp;
}

export function isRestorable({ metadata, status }: Operation): boolean {
  return status.phase === 'Completed' && metadata.deletionTimestamp === undefined;
}

/** Returns when a backup started to read its volume, or its creation time if it never started. */
export function backupTimeMs({ metadata, status }: Operation): number {
  return Date.parse(status.startTime ?? metadata.creationTimestamp ?? '') || 0;
}

export function newestFirst<T extends Operation>(backups: readonly T[]): T[] {
  return backups.toSorted(
    (left, right) =>
      backupTimeMs(right) - backupTimeMs(left) || right.metadata.name.localeCompare(left.metadata.name),
  );
}

/** Reports whether a schedule selects a claim of its namespace. */
export function selectsClaim(
  { spec }: { spec: { claimSelector?: LabelSelector } },
  { metadata }: { metadata: ObjectMeta },
): boolean {
  return matchesLabels(requirementsOf(spec.claimSelector ?? {}), metadata.labels);
}

/**
 * Reports whether the password in a BackupTarget's Secret has opened the target's repository before. Such a
 * password must be kept, even while the target is unreachable.
 */
export function hasWorkingPassword({
  status,
}: {
  status: { repositoryId?: string; conditions?: Condition[] };
}): boolean {
  const ready = conditionOf(status.conditions, 'Ready');
  return ready?.status === 'True' || (!!status.repositoryId && ready?.reason !== 'WrongPassword');
}

/** The condition of a BackupTarget that says whether the last backup reached it. Its heartbeat is that backup's end. */
export const targetUseCondition = 'ReachedByLastBackup';
