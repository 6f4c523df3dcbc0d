/**
 * Decides how the data of deleted VolumeBackups is removed from their target. Pure functions.
 *
 * Invariant: deleting a namespace or a BackupTarget deletes no data, because backups must survive such mistakes.
 * Neither does deleting an imported backup, because its repository may belong to another cluster.
 */
import { backupFinalizer, repositoryDirectory } from '../../../api/kinds/backups/backup-names.ts';
import type { Task, VolumeBackup } from '../../../api/kinds/resources.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { conditionOf, withCondition } from '../../../api/meta/conditions.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import { isFromWrongClock } from '../../../lib/next-deadline.ts';
import { type ClaimFacts, repositoryBackups } from './claim-facts.ts';
import { dataNodes, nodesForTarget } from './data-nodes.ts';
import { deletionTask, worksOn } from './restic-tasks.ts';
import type { BackupStep } from './step.ts';
import { withRepositorySize } from './stored-size.ts';
import { outcomeOf } from './task-outcome.ts';

export const deletedCondition = 'DataDeleted';
const retryMs = 300_000;
/** Keeps a step below the limit of 100 writes in a transaction. */
const maxAtOnce = 50;

export function decideDeletion(facts: ClaimFacts): BackupStep {
  const { namespace, targets, readers, nowMs } = facts;
  const deleted = facts.backups.filter((one) => isDeleted(one) && one.status.hookTask === undefined);
  const targetOf = ({ spec }: VolumeBackup) =>
    targets.find(({ metadata }) => metadata.name === spec.targetName);
  const keepsData = !namespace || namespace.metadata.deletionTimestamp !== undefined;
  const release = deleted.filter((one) => keepsData || !targetOf(one) || !ownsData(one));
  if (release.length > 0) return { release: release.slice(0, maxAtOnce) };
  // Wait for restores, as pruning rewrites files that they read. Ignore cancelled ones: their node may be unreachable.
  const isRead = readers.some(
    ({ metadata, status }) => !isTerminal(status.phase) && !metadata.deletionTimestamp,
  );
  if (deleted.length === 0 || isRead) return {};
  const due = deleted.find(
    (one) => !(failedAtMs(one) + retryMs > nowMs) || isFromWrongClock(failedAtMs(one), nowMs),
  );
  const target = due && targetOf(due);
  const node = target && nodesForTarget(target, dataNodes(facts.nodes))[0];
  if (!target || !namespace || node === undefined) return { requeueAfterMs: retryMs / 5 };
  const batch = deleted.filter((one) => targetOf(one) === target).slice(0, maxAtOnce);
  const place = { target, directory: repositoryDirectory(namespace.metadata), node };
  return { create: { task: deletionTask(batch, place), place } };
}

/** Returns the step that follows the end of a deletion task, or undefined while that task runs. */
export function deletionResult(task: Task, facts: ClaimFacts): BackupStep | undefined {
  const { backups, nowMs } = facts;
  const outcome = outcomeOf(task, nowMs);
  if (outcome.state === 'active') return undefined;
  const batch = backups.filter((one) => isDeleted(one) && worksOn(task, one));
  if (outcome.state === 'succeeded') {
    const left = repositoryBackups(batch[0]?.spec.targetName ?? '', facts).filter(
      (one) => !batch.includes(one),
    );
    const changes = withRepositorySize([], left, outcome.output['repositoryBytes']);
    return { changes, release: batch, remove: task };
  }
  const { reason, message } = outcome;
  const lastHeartbeatTime = timestamp(nowMs);
  const condition = { type: deletedCondition, status: 'False', reason, message, lastHeartbeatTime } as const;
  const changes = batch.map((backup) => ({
    backup,
    status: { ...backup.status, conditions: withCondition(backup.status.conditions, condition, nowMs) },
  }));
  return { changes, remove: task };
}

function ownsData({ spec, status }: VolumeBackup): boolean {
  return !spec.source && status.startTime !== undefined && status.phase !== 'Missing';
}

function isDeleted({ metadata }: VolumeBackup): boolean {
  return (
    metadata.deletionTimestamp !== undefined && (metadata.finalizers?.includes(backupFinalizer) ?? false)
  );
}

/** Returns when the last attempt to delete the backup's data failed, or NaN if no attempt has failed. */
function failedAtMs({ status }: VolumeBackup): number {
  return Date.parse(conditionOf(status.conditions, deletedCondition)?.lastHeartbeatTime ?? '');
}
