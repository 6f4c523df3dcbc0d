/**
 * Decides the next step for the backups of one claim. Pure functions.
 *
 * Invariants: the backups of a claim run one at a time. `status.hookTask` is stored before the before hook runs,
 * and is cleared only after the after hook has run, so no restart can skip the after hook.
 */
import { isDeepStrictEqual } from 'node:util';
import { hasEnded, isRestorable } from '../../../api/kinds/backups/backup-names.ts';
import type { Task, VolumeBackup } from '../../../api/kinds/resources.ts';
import { nodeUnreachableReason } from '../../../api/kinds/storage/data-source.ts';
import { claimAccessLabel, nodeOfVolume } from '../../../api/kinds/storage/volume-names.ts';
import { referencedNames } from '../../../api/kinds/tasks/volume-references.ts';
import { conditionOf, type Explanation } from '../../../api/meta/conditions.ts';
import { awaitsStart } from '../volumes/data-task.ts';
import {
  type BackupStatus,
  completed,
  failed,
  inPhase,
  missing,
  started,
  withoutHookTask,
  wordsOf,
} from './backup-status.ts';
import { type BackupSource, type ClaimFacts, repositoryBackups, sourceOf } from './claim-facts.ts';
import { decideDeletion, deletionResult } from './deletion.ts';
import { backupTask, purposeOf, purposes, tagOf, worksOn } from './restic-tasks.ts';
import type { BackupStep } from './step.ts';
import { withRepositorySize } from './stored-size.ts';
import { outcomeOf, pendingTaskPollMs } from './task-outcome.ts';

export function decideBackups(facts: ClaimFacts): BackupStep {
  const { backups, writer } = facts;
  const [afterHook] = backups.flatMap((backup) => afterHookStep(backup, facts) ?? []);
  if (afterHook) return afterHook;
  const notFound = backups.find((one) => isRestorable(one) && wasNotFound(one, facts));
  if (notFound) return change(notFound, missing(notFound.status, facts.nowMs));
  if (writer) return writerStep(writer, facts) ?? queued(facts);
  const active = backups.find((one) => isWanted(one) && one.status.phase !== 'Pending');
  if (active)
    return active.status.phase === 'Preparing' ? start(active, facts) : fail(active, taskDeleted, facts);
  const deletion = decideDeletion(facts);
  if (deletion.release || deletion.create) return deletion;
  const next = backups.find(isWanted);
  return next ? { ...deletion, ...start(next, facts) } : deletion;
}

/** A CSI driver can take minutes to attach a volume. */
const attachTimeoutMs = 300_000;

const taskDeleted: Explanation = {
  reason: 'TaskDeleted',
  message: 'the data task was deleted, for example together with its node',
};

function isWanted(backup: VolumeBackup): boolean {
  return !hasEnded(backup) && !backup.spec.source && backup.metadata.deletionTimestamp === undefined;
}

/** Reports whether a restore has failed because the backup is not in its repository. */
function wasNotFound(backup: VolumeBackup, { readers, nowMs }: ClaimFacts): boolean {
  return readers.some((task) => {
    const outcome = outcomeOf(task, nowMs);
    return outcome.state === 'failed' && outcome.reason === 'BackupNotFound' && worksOn(task, backup);
  });
}

/** Returns the completed backups that should be in the repository to which `backup` is written. */
function siblingsOf({ spec }: VolumeBackup, facts: ClaimFacts): VolumeBackup[] {
  return repositoryBackups(spec.targetName, facts).filter(isRestorable);
}

function afterHookStep(backup: VolumeBackup, facts: ClaimFacts): BackupStep | undefined {
  if (backup.status.hookTask === undefined) return undefined;
  if (isWanted(backup) && !hasReadVolume(backup, facts)) return undefined;
  const task = facts.users.find(({ metadata }) => metadata.name === backup.status.hookTask);
  // If the task is unreachable, wait to run the after hook. If the task has ended, the hook is not needed.
  if (task?.status.phase === 'Unknown') return undefined;
  const step = change(backup, withoutHookTask(backup.status));
  return task?.status.phase === 'Running' ? { ...step, hook: { hook: 'after', backup, task } } : step;
}

/** Reports whether later writes to the volume can no longer get into the backup. */
function hasReadVolume(backup: VolumeBackup, { writer, volume }: ClaimFacts): boolean {
  if (!writer || !worksOn(writer, backup)) return false;
  // A volume on one node is read from a point-in-time view, which is complete when the data task's container starts.
  const hasView = volume !== undefined && nodeOfVolume(volume) !== undefined;
  const { phase, containerStatuses } = writer.status;
  return phase === 'Succeeded' || (hasView && containerStatuses?.[0]?.state?.running !== undefined);
}

/** A deleted backup remains until its data task has ended, which only the task's node can confirm. */
function blockedDeletion(writer: Task, { backups, nowMs }: ClaimFacts): BackupStep | undefined {
  const backup = backups.find((one) => one.status.phase === 'Running' && worksOn(writer, one));
  if (!backup || writer.status.phase !== 'Unknown') return undefined;
  const message = `the deletion waits until node ${writer.spec.nodeName}, which is unreachable, returns or is removed`;
  const status = inPhase(backup.status, { phase: 'Running', reason: nodeUnreachableReason, message }, nowMs);
  return isDeepStrictEqual(status, backup.status) ? undefined : change(backup, status);
}

/** Returns the step that follows from the state of the repository's data task, or undefined while that task runs. */
function writerStep(writer: Task, facts: ClaimFacts): BackupStep | undefined {
  const { backups, volume, nowMs } = facts;
  const backup = backups.find((one) => isWanted(one) && worksOn(writer, one));
  if (writer.metadata.deletionTimestamp !== undefined)
    return backup ? fail(backup, taskDeleted, facts) : blockedDeletion(writer, facts);
  if (purposeOf(writer) === purposes.deletion) return deletionResult(writer, facts);
  if (!backup) return { remove: writer };
  const outcome = outcomeOf(writer, nowMs, volume?.spec.csi ? attachTimeoutMs : undefined);
  if (outcome.state === 'active') return undefined;
  const stored = repositoryBackups(backup.spec.targetName, facts);
  if (outcome.state === 'failed') {
    const ended = { backup, status: failed(backup.status, outcome, nowMs) };
    return { changes: withRepositorySize([ended], stored, outcome.repositoryBytes), remove: writer };
  }
  // If the volume was being deleted, restic has succeeded with only some of the files, so check the volume.
  const isIntact = volume && referencedNames(writer.spec, 'PersistentVolume').includes(volume.metadata.name);
  const message = "the claim's volume was deleted or replaced during the backup";
  const status = isIntact
    ? completed(backup.status, outcome.output, nowMs)
    : failed(backup.status, { reason: 'VolumeChanged', message }, nowMs);
  const absent = wordsOf(outcome.output['missing']);
  const lost = siblingsOf(backup, facts)
    .filter((one) => absent.includes(tagOf(one)))
    .map((one) => ({ backup: one, status: missing(one.status, nowMs) }));
  const changes = withRepositorySize(
    [{ backup, status }, ...lost],
    stored,
    outcome.output['repositoryBytes'],
  );
  return { changes, remove: writer };
}

function queued({ backups, writer, nowMs }: ClaimFacts): BackupStep {
  const backup = backups.find(
    (one) => isWanted(one) && conditionOf(one.status.conditions, 'Ready') === undefined,
  );
  const poll = writer && awaitsStart(writer) ? { requeueAfterMs: pendingTaskPollMs } : {};
  const message = `waiting for an earlier data task of this claim to end on node ${writer?.spec.nodeName}`;
  const waiting = { phase: 'Pending', reason: 'Waiting', message } as const;
  return backup ? { ...poll, ...change(backup, inPhase(backup.status, waiting, nowMs)) } : poll;
}

function start(backup: VolumeBackup, facts: ClaimFacts): BackupStep {
  const { status, spec } = backup;
  const { users, nowMs } = facts;
  const source = sourceOf(backup, facts);
  if ('reason' in source) {
    const isWaiting = source.passes && status.phase === 'Pending';
    if (!isWaiting) return fail(backup, source, facts);
    const waiting = inPhase(status, { ...source, phase: 'Pending' }, nowMs);
    return isDeepStrictEqual(waiting, status) ? {} : change(backup, waiting);
  }
  // A task that `gantry cp` started is not the workload, so hooks do not run in it.
  const running = users.filter(
    (task) => task.status.phase === 'Running' && task.metadata.labels?.[claimAccessLabel] === undefined,
  );
  if (status.phase === 'Preparing') {
    const task = running.find(({ metadata }) => metadata.name === status.hookTask);
    if (task) return { ...run(backup, source, facts), hook: { hook: 'before', backup, task } };
    return fail(backup, { reason: 'HookFailed', message: `task ${status.hookTask} no longer runs` }, facts);
  }
  if (!spec.hooks) return run(backup, source, facts);
  if (running.length === 0) return { ...run(backup, source, facts), skipsHooks: true };
  const { container } = spec.hooks;
  const task =
    running.find((one) => one.spec.containers.some(({ name }) => name === container)) ?? running[0]!;
  const hookTask = task.metadata.name;
  const message = `running the before hook in task ${hookTask}`;
  const preparing = { phase: 'Preparing', reason: 'RunningHook', message } as const;
  return change(backup, inPhase({ ...status, hookTask }, preparing, nowMs));
}

function run(backup: VolumeBackup, source: BackupSource, facts: ClaimFacts): BackupStep {
  const status = started(backup.status, source, facts.nowMs);
  const input = { volume: source.volume.metadata.name, expected: siblingsOf(backup, facts) };
  const task = backupTask({ ...backup, status }, input, source);
  return { ...change(backup, status), create: { task, place: source } };
}

function fail(backup: VolumeBackup, why: Explanation, { nowMs }: ClaimFacts): BackupStep {
  return change(backup, failed(backup.status, why, nowMs));
}

function change(backup: VolumeBackup, status: BackupStatus): BackupStep {
  return { changes: [{ backup, status }] };
}
