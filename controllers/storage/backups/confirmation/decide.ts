/**
 * Decides how restored and imported VolumeBackups are compared with their repositories. Pure functions.
 *
 *   Unknown ──▶ a data task lists the repository ──▶ Completed, or Missing
 *
 * Invariant: a backup becomes Missing only if a task has opened the target and has not found the backup there.
 */
import { isDeepStrictEqual } from 'node:util';
import { unconfirmedStatus } from '../../../../api/kinds/backups/unconfirmed-backup.ts';
import type { BackupTarget, Namespace, Task, VolumeBackup } from '../../../../api/kinds/resources.ts';
import { conditionOf, type Explanation, withCondition } from '../../../../api/meta/conditions.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import { type BackupStatus, confirmed, missing, wordsOf } from '../backup-status.ts';
import { targetNotFound } from '../claim-facts.ts';
import { nodesForTarget } from '../data-nodes.ts';
import { claimKeyOf, confirmationTask, directoryOf, tagOf, worksOn } from '../restic-tasks.ts';
import type { BackupStep } from '../step.ts';
import { outcomeWithField, pendingTaskPollMs } from '../task-outcome.ts';

export interface ConfirmationFacts {
  taskName: string;
  task: Task | undefined;
  /** The unconfirmed backups that are assigned to this data task. */
  backups: readonly VolumeBackup[];
  targetOf(backup: VolumeBackup): BackupTarget | undefined;
  namespaceOf(backup: VolumeBackup): Namespace | undefined;
  /** The nodes that can run data tasks, in order of preference. */
  nodes: readonly string[];
  nowMs: number;
}

const retryMs = 30_000;
/** Keeps a step below the limit of 100 writes in a transaction, and a task's termination message below 4 kB. */
const maxAtOnce = 50;

export function decideConfirmation(facts: ConfirmationFacts): BackupStep {
  const { task, backups, nowMs } = facts;
  if (task) return resultOf(task, facts);
  const blocked = backups.flatMap((backup) => {
    const obstacle = obstacleOf(backup, facts);
    const status = obstacle && stillUnknown(backup, obstacle, nowMs);
    return status && !isDeepStrictEqual(status, backup.status) ? [{ backup, status }] : [];
  });
  if (blocked.length > 0) return { changes: blocked.slice(0, maxAtOnce) };
  const due = backups.filter((one) => !obstacleOf(one, facts) && !(failedAtMs(one) + retryMs > nowMs));
  return start(due, facts) ?? (backups.length > 0 ? { requeueAfterMs: pendingTaskPollMs } : {});
}

function start(due: readonly VolumeBackup[], facts: ConfirmationFacts): BackupStep | undefined {
  const { nodes, nowMs } = facts;
  const first = due.find((one) => facts.namespaceOf(one) && facts.targetOf(one)?.status.repositoryId);
  if (!first) return undefined;
  const [target, namespace] = [facts.targetOf(first)!, facts.namespaceOf(first)!];
  const repositoryOf = (one: VolumeBackup): string =>
    [one.spec.targetName, directoryOf(one, namespace), claimKeyOf(one)].join(' ');
  const changes = due
    .filter((one) => repositoryOf(one) === repositoryOf(first))
    .slice(0, maxAtOnce)
    .map((backup) => ({ backup, status: unconfirmedStatus(knownStatus(backup), nowMs) }));
  const candidates = nodesForTarget(target, nodes);
  // Each attempt uses another node, in case a node has lost its access to the target.
  const node = candidates[Math.floor(nowMs / retryMs) % candidates.length]!;
  const place = { target, directory: directoryOf(first, namespace), node };
  const batch = changes.map(({ backup, status }) => ({ ...backup, status }));
  return { changes, create: { task: confirmationTask(facts.taskName, batch, place), place } };
}

/** Returns the step to take instead of the given step, after the API server has rejected its data task. */
export function afterRefusal({ changes = [] }: BackupStep, cause: string, nowMs: number): BackupStep {
  const why = {
    reason: 'TaskNotStarted',
    message: `the data task was refused: ${cause}`,
    lastHeartbeatTime: timestamp(nowMs),
  };
  return { changes: changes.map(({ backup }) => ({ backup, status: stillUnknown(backup, why, nowMs) })) };
}

function resultOf(task: Task, { backups, nodes, nowMs }: ConfirmationFacts): BackupStep {
  const batch = backups.filter((one) => worksOn(task, one)).slice(0, maxAtOnce);
  const outcome = outcomeWithField(task, 'found', nowMs);
  if (outcome.state === 'active') {
    const isStale = batch.length === 0 || !nodes.includes(task.spec.nodeName ?? '');
    return isStale ? { remove: task } : { requeueAfterMs: pendingTaskPollMs };
  }
  const statusOf = (backup: VolumeBackup): BackupStatus => {
    if (outcome.state === 'failed')
      return stillUnknown(backup, { ...outcome, lastHeartbeatTime: timestamp(nowMs) }, nowMs);
    const found = wordsOf(outcome.output['found']).map((word) => word.split('='));
    const [tag, size] = found.find(([one]) => one === tagOf(backup)) ?? [];
    if (tag === undefined) return missing(backup.status, nowMs);
    return confirmed({ ...backup.status, ...(size ? { sizeBytes: Number(size) } : {}) }, nowMs);
  };
  return { changes: batch.map((backup) => ({ backup, status: statusOf(backup) })), remove: task };
}

/**
 * Returns why a backup cannot be confirmed now. A target that is not Ready may still be readable, so it counts as
 * an obstacle only if its repository ID or its password is missing.
 */
function obstacleOf(backup: VolumeBackup, { targetOf, nodes }: ConfirmationFacts): Explanation | undefined {
  const target = targetOf(backup);
  if (!target) return targetNotFound(backup.spec.targetName);
  const { status, reason = '', message } = conditionOf(target.status.conditions, 'Ready') ?? {};
  const cannotOpen = !target.status.repositoryId || ['SecretNotFound', 'InvalidSecret'].includes(reason);
  if (status === 'False' && cannotOpen)
    return { reason, message: `BackupTarget "${target.metadata.name}" is not ready: ${message}` };
  return nodes.length === 0 ? { reason: 'NoNode', message: 'no ready node can read the target' } : undefined;
}

/** Fills in the status of a just imported backup from `spec.source`, which alone describes it so far. */
function knownStatus({ spec: { source }, status }: VolumeBackup): BackupStatus {
  if (!source || status.startTime !== undefined) return status;
  const { directory: _directory, tag: _tag, ...description } = source;
  const { restoreBytes } = source;
  return { ...status, ...description, ...(restoreBytes === undefined ? {} : { sizeBytes: restoreBytes }) };
}

function stillUnknown(
  backup: VolumeBackup,
  { reason, message, lastHeartbeatTime }: Explanation & { lastHeartbeatTime?: string },
  nowMs: number,
): BackupStatus {
  const attempt = lastHeartbeatTime === undefined ? {} : { lastHeartbeatTime };
  const ready = { type: 'Ready', status: 'Unknown', reason, message, ...attempt } as const;
  const conditions = withCondition(backup.status.conditions, ready, nowMs);
  return { ...knownStatus(backup), phase: 'Unknown', conditions };
}

/** Returns when the last attempt to confirm the backup failed, or NaN if that attempt has not failed. */
function failedAtMs({ status }: VolumeBackup): number {
  return Date.parse(conditionOf(status.conditions, 'Ready')?.lastHeartbeatTime ?? '');
}
