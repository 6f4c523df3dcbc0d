/**
 * Marks a VolumeBackup as unconfirmed until its BackupTarget is found to hold the data
 * (controllers/storage/backups/confirmation). Pure functions.
 */
import { withCondition } from '../../meta/conditions.ts';
import { repositoryDirectory } from './backup-names.ts';
import type { VolumeBackup } from './volume-backup.ts';

type Status = VolumeBackup['status'];

/** The reason of the Ready condition while a backup waits to be confirmed and no error is in the way. */
export const unconfirmedReason = 'Unconfirmed';

export function unconfirmedStatus(old: Status, nowMs: number): Status {
  const { verifiedPercent: _percent, repositoryBytes: _bytes, ...status } = old;
  const message = 'waiting for the target to confirm that it holds the backup';
  const ready = { type: 'Ready', status: 'Unknown', reason: unconfirmedReason, message } as const;
  return { ...status, phase: 'Unknown', conditions: withCondition(status.conditions, ready, nowMs) };
}

/**
 * Prepares a backup from an earlier state of the cluster to be stored again. It is marked as unconfirmed, because
 * its data may have been pruned since. Pass `formerNamespaceUid` if the namespace now has another UID, because the
 * path of the repository contains the old one.
 */
export function unconfirmedBackup(
  backup: VolumeBackup,
  nowMs: number,
  formerNamespaceUid?: string,
): VolumeBackup {
  const { metadata, spec, status } = backup;
  if (status.startTime === undefined || status.phase === 'Failed') return backup;
  const unconfirmed = { ...backup, status: unconfirmedStatus(status, nowMs) };
  if (formerNamespaceUid === undefined || spec.source) return unconfirmed;
  const directory = repositoryDirectory({ name: metadata.namespace ?? '', uid: formerNamespaceUid });
  const source = { directory, tag: metadata.uid ?? '', startTime: status.startTime };
  // An imported backup must have no hooks.
  const { hooks: _hooks, ...settings } = spec;
  return { ...unconfirmed, spec: { ...settings, source } };
}
