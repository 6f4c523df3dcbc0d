/** Builds the statuses of a VolumeBackup. Pure functions. */

import { fitsCondition } from '../../../api/kinds/backups/backup-names.ts';
import { restoredVolumeBytes } from '../../../api/kinds/backups/claim-history.ts';
import type { PersistentVolume, PersistentVolumeClaim, VolumeBackup } from '../../../api/kinds/resources.ts';
import { dataSourceOf } from '../../../api/kinds/storage/data-source.ts';
import { isEncryptedVolume } from '../../../api/kinds/storage/encrypted-volume.ts';
import { type Explanation, withCondition } from '../../../api/meta/conditions.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import { formatMebibytes, wholeUnits } from '../../../api/meta/quantity.ts';

export type BackupStatus = VolumeBackup['status'];

/** Returns the status in another phase, with a Ready condition that explains it. */
export function inPhase(
  status: BackupStatus,
  { phase, reason, message }: Explanation & Pick<BackupStatus, 'phase'>,
  nowMs: number,
): BackupStatus {
  const ready = { type: 'Ready', status: phase === 'Completed' ? 'True' : 'False', reason, message } as const;
  const end = phase === 'Completed' || phase === 'Failed' ? { completionTime: timestamp(nowMs) } : {};
  return { ...status, ...end, phase, conditions: withCondition(status.conditions, ready, nowMs) };
}

export function failed(status: BackupStatus, why: Explanation, nowMs: number): BackupStatus {
  return inPhase(status, { ...why, phase: 'Failed' }, nowMs);
}

/** The longest JSON of a claim's labels that a backup records. The labels are passed on restic's command line. */
const maxLabelsLength = 8192;

export function started(
  status: BackupStatus,
  { claim, volume, node }: { claim: PersistentVolumeClaim; volume: PersistentVolume; node: string },
  nowMs: number,
): BackupStatus {
  const { accessModes, storageClassName, resources } = claim.spec;
  const { uid = '', labels } = claim.metadata;
  const volumeName = volume.metadata.name;
  const record = {
    storage: resources.requests['storage'] ?? '0',
    accessModes,
    ...(storageClassName === undefined ? {} : { storageClassName }),
    ...(labels && JSON.stringify(labels).length <= maxLabelsLength ? { labels } : {}),
    uid,
    volumeName,
    ...(isEncryptedVolume(volume) ? { encrypted: true } : {}),
    // A claim that was restored in place or moved has a volume with another name, which did not start empty.
    startedEmpty: !dataSourceOf(claim) && volumeName === `pvc-${uid}`,
  };
  const running = {
    phase: 'Running',
    reason: 'Running',
    message: `restic is running on node ${node}`,
  } as const;
  return inPhase({ ...status, claim: record, startTime: timestamp(nowMs) }, running, nowMs);
}

/** What the backup script reports. `summary` is the summary that restic prints. */
interface BackupOutput {
  verifiedPercent?: number;
  restoreBytes?: number;
  summary?: { snapshot_id?: string; total_bytes_processed?: number; data_added?: number };
}

export function completed(status: BackupStatus, output: BackupOutput, nowMs: number): BackupStatus {
  const { verifiedPercent = 0, restoreBytes = 0, summary = {} } = output;
  const {
    snapshot_id: snapshotId,
    total_bytes_processed: sizeBytes = 0,
    data_added: addedBytes = 0,
  } = summary;
  if (snapshotId === undefined)
    return failed(status, { reason: 'BackupFailed', message: 'the data task reported no snapshot' }, nowMs);
  const message = `restic checked the repository, and read back ${verifiedPercent}% of its data`;
  const result = withSizeCheck(
    { ...status, snapshotId, sizeBytes, restoreBytes, addedBytes, verifiedPercent },
    nowMs,
  );
  return inPhase(result, { phase: 'Completed', reason: 'Verified', message }, nowMs);
}

function withSizeCheck(status: BackupStatus, nowMs: number): BackupStatus {
  const { restoreBytes = 0, claim: { storage } = { storage: '0' } } = status;
  const neededBytes = restoredVolumeBytes({ status }, wholeUnits(storage));
  if (neededBytes === wholeUnits(storage)) return status;
  const message = `the restored files take ${formatMebibytes(restoreBytes)}, more than the claim's ${storage}, so a restore needs a volume of ${formatMebibytes(neededBytes)} (with restic before 0.15, sparse files count with their holes)`;
  const condition = { type: fitsCondition, status: 'False', reason: 'LargerThanClaim', message } as const;
  return { ...status, conditions: withCondition(status.conditions, condition, nowMs) };
}

export function confirmed(status: BackupStatus, nowMs: number): BackupStatus {
  const message = 'the target holds the backup; its data was not read back';
  const { completionTime = status.startTime ?? timestamp(nowMs) } = status;
  return { ...inPhase(status, { phase: 'Completed', reason: 'Confirmed', message }, nowMs), completionTime };
}

export function missing({ verifiedPercent: _percent, ...status }: BackupStatus, nowMs: number): BackupStatus {
  const why = { reason: 'BackupNotFound', message: 'the target no longer holds the backup' };
  return inPhase(status, { ...why, phase: 'Missing' }, nowMs);
}

/** Splits a space-separated list from the output of a script. */
export function wordsOf(list: unknown): string[] {
  return typeof list === 'string' ? list.split(' ').filter(Boolean) : [];
}

export function withoutHookTask({ hookTask: _task, ...status }: BackupStatus): BackupStatus {
  return status;
}
