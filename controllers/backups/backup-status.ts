/** Builds the statuses of a VolumeBackup. Pure functions. */
import type { PersistentVolumeClaim, VolumeBackup } from '../../api/kinds/resources.ts';
import { withCondition } from '../../api/meta/conditions.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import type { Explanation } from './task-outcome.ts';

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

export function started(
  status: BackupStatus,
  { claim: { spec }, node }: { claim: PersistentVolumeClaim; node: string },
  nowMs: number,
): BackupStatus {
  const { accessModes, storageClassName } = spec;
  const storage = spec.resources.requests['storage'] ?? '0';
  const claim = { storage, accessModes, ...(storageClassName === undefined ? {} : { storageClassName }) };
  const running = {
    phase: 'Running',
    reason: 'Running',
    message: `restic is running on node ${node}`,
  } as const;
  return inPhase({ ...status, claim, startTime: timestamp(nowMs) }, running, nowMs);
}

/** What the backup script prints. `summary` is restic's own. */
interface BackupOutput {
  verifiedPercent?: number;
  summary?: { snapshot_id?: string; total_bytes_processed?: number; data_added?: number };
}

export function completed(status: BackupStatus, output: BackupOutput, nowMs: number): BackupStatus {
  const { verifiedPercent = 0, summary = {} } = output;
  const {
    snapshot_id: snapshotId,
    total_bytes_processed: sizeBytes = 0,
    data_added: addedBytes = 0,
  } = summary;
  if (snapshotId === undefined)
    return failed(status, { reason: 'BackupFailed', message: 'the data task reported no snapshot' }, nowMs);
  const message = `restic checked the repository, and read back ${verifiedPercent}% of its data`;
  const result = { ...status, snapshotId, sizeBytes, addedBytes, verifiedPercent };
  return inPhase(result, { phase: 'Completed', reason: 'Verified', message }, nowMs);
}

export function withoutHookTask({ hookTask: _task, ...status }: BackupStatus): BackupStatus {
  return status;
}
