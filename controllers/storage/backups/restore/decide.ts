/**
 * Decides the next step of a VolumeRestore. The backup is restored into a staging claim, and the volume of that
 * claim then replaces the volume of the user's claim. Pure functions.
 *
 * Invariant: the user's claim and its tasks are not touched until the staging claim holds all the data.
 */

import {
  hasEnded,
  isRestorable,
  isUnconfirmed,
  onlyIfLostAnnotation,
} from '../../../../api/kinds/backups/backup-names.ts';
import { restoredVolumeBytes } from '../../../../api/kinds/backups/claim-history.ts';
import type {
  PersistentVolume,
  PersistentVolumeClaim,
  StorageClass,
  Task,
  VolumeBackup,
  VolumeRestore,
} from '../../../../api/kinds/resources.ts';
import { heldByAnnotation, holderOf } from '../../../../api/kinds/storage/claim-hold.ts';
import {
  dataSourceOf,
  nodeUnreachableReason,
  populatedCondition,
  populateNowAnnotation,
  progressReasons,
  waitsForConsumerReason,
} from '../../../../api/kinds/storage/data-source.ts';
import { encryptsVolumes, isEncryptedVolume } from '../../../../api/kinds/storage/encrypted-volume.ts';
import {
  isBuiltInProvisioner,
  localProvisioner,
  mountErrorOf,
  nodeOfVolume,
  selectedNodeAnnotation,
} from '../../../../api/kinds/storage/volume-names.ts';
import { storageBytes } from '../../../../api/kinds/storage/volume-size.ts';
import { conditionOf, type Explanation } from '../../../../api/meta/conditions.ts';
import { ownerReference } from '../../../../api/meta/object-meta.ts';
import { formatBytes, wholeUnits } from '../../../../api/meta/quantity.ts';
import type { Draft } from '../../../../client/client.ts';
import { type ClaimSwitch, retainsOldVolume } from '../../volumes/claim-switch.ts';
import { scriptFailureOf } from '../task-outcome.ts';

export interface RestoreFacts {
  backup: VolumeBackup | undefined;
  claim: PersistentVolumeClaim | undefined;
  volume: PersistentVolume | undefined;
  staging: PersistentVolumeClaim | undefined;
  stagedVolume: PersistentVolume | undefined;
  /** The data task that fills the staging claim's volume. */
  fillTask: Task | undefined;
  storageClass: StorageClass | undefined;
  /** The active tasks that mount the claim. */
  users: readonly Task[];
  isReady(node: string): boolean;
  /** Returns the node for a new local volume, or undefined if none is suitable. */
  chooseNode(claim: PersistentVolumeClaim): string | undefined;
}

export type RestoreState = Explanation & Pick<VolumeRestore['status'], 'phase'>;

export type RestoreStep = { state: RestoreState } & (
  | { do: 'report' }
  | { do: 'stage'; staging: Draft<PersistentVolumeClaim> }
  | { do: 'charge'; claim: PersistentVolumeClaim; capacity: Record<string, string> }
  | { do: 'hold'; claim: PersistentVolumeClaim }
  | { do: 'stop'; tasks: readonly Task[] }
  | { do: 'switch'; change: ClaimSwitch; staging: PersistentVolumeClaim }
);

export const holderPrefix = 'VolumeRestore/';
export const holderFor = ({ metadata }: VolumeRestore): string => `${holderPrefix}${metadata.name}`;
export const stagingName = ({ metadata }: VolumeRestore): string => `restore-${metadata.uid}`;

export function isActive(restore: VolumeRestore): boolean {
  return !hasEnded(restore) && restore.metadata.deletionTimestamp === undefined;
}

const report = (phase: RestoreState['phase'], reason: string, message: string): RestoreStep => ({
  do: 'report',
  state: { phase, reason, message },
});
const fail = (reason: string, message: string): RestoreStep =>
  report('Failed', reason, `${message.replace(/\.$/, '')}; the claim is unchanged`);

const nodeLost = (what: string): RestoreStep =>
  fail(nodeUnreachableReason, `${what}; restore again to use another node`);

export function decideRestore(restore: VolumeRestore, facts: RestoreFacts): RestoreStep {
  const { claim, staging, stagedVolume } = facts;
  if (!claim || claim.metadata.deletionTimestamp !== undefined)
    return fail('ClaimNotFound', `PersistentVolumeClaim ${JSON.stringify(restore.spec.claimName)} not found`);
  if (restore.metadata.annotations?.[onlyIfLostAnnotation] === 'true' && claim.status.phase !== 'Lost')
    return fail(
      'ClaimNotLost',
      `the claim is no longer Lost, and its data may be newer than the backup (to replace it anyway, run 'gantry volume restore -n ${claim.metadata.namespace} ${claim.metadata.name}')`,
    );
  if (restore.status.phase === 'Pending') return stage(restore, claim, facts);
  // Only controllers can set a holder, so the holder check also rejects a user's claim with the staging claim's
  // name.
  if (!staging || staging.metadata.deletionTimestamp || holderOf(staging) !== holderFor(restore))
    return fail('RestoreFailed', `the staging claim ${stagingName(restore)} was deleted`);
  // Never switch to a volume on a lost node: the switch deletes the old volume, which has the only readable data.
  const node = stagedVolume && nodeOfVolume(stagedVolume);
  if (node !== undefined && !facts.isReady(node))
    return nodeLost(`node ${node} of the new volume is not ready`);
  if (staging.status.phase === 'Lost') return fail('RestoreFailed', 'the new volume was lost');
  if (staging.status.phase !== 'Bound' || !stagedVolume) return progressOf(staging, facts);
  return replace(restore, { claim, from: facts.volume, to: stagedVolume }, { staging, users: facts.users });
}

function stage(restore: VolumeRestore, claim: PersistentVolumeClaim, facts: RestoreFacts): RestoreStep {
  const { backup, storageClass } = facts;
  const { backupName, nodeName } = restore.spec;
  if (backup && isUnconfirmed(backup))
    return report('Pending', 'Waiting', `waiting for the target to confirm backup ${backupName}`);
  if (!backup || !isRestorable(backup))
    return fail('BackupNotFound', `there is no completed VolumeBackup ${JSON.stringify(backupName)}`);
  if (!storageClass || !isBuiltInProvisioner(storageClass.provisioner))
    return fail(
      'UnsupportedClass',
      "Gantry does not provision the claim's StorageClass; restore into a new claim",
    );
  if (facts.volume && isEncryptedVolume(facts.volume) && !encryptsVolumes(storageClass))
    return fail(
      'UnsupportedClass',
      "the claim's volume is encrypted, but its StorageClass no longer encrypts; restore into a new claim",
    );
  if (claim.spec.volumeName === undefined && dataSourceOf(claim))
    return fail('ClaimNotBound', 'the claim is still being filled from its data source');
  const resources = stagedResources(restore, claim, backup);
  const isLocal = storageClass.provisioner === localProvisioner;
  const node =
    nodeName ?? (isLocal ? facts.chooseNode({ ...claim, spec: { ...claim.spec, resources } }) : undefined);
  if (isLocal && node === undefined) {
    const message = "no ready node suits the claim's tasks and has room for a second copy of the volume";
    return report('Pending', 'NoNode', message);
  }
  const place = node === undefined ? { [populateNowAnnotation]: 'true' } : { [selectedNodeAnnotation]: node };
  const { accessModes, storageClassName } = claim.spec;
  const dataSourceRef = { apiGroup: 'gantry.dev', kind: backup.kind, name: backupName };
  const metadata = {
    name: stagingName(restore),
    namespace: restore.metadata.namespace,
    ownerReferences: [ownerReference(restore)],
    annotations: { ...place, [heldByAnnotation]: holderFor(restore) },
  };
  return {
    do: 'stage',
    staging: { metadata, spec: { accessModes, resources, storageClassName, dataSourceRef } },
    state: { phase: 'Restoring', reason: 'Staging', message: 'creating a new volume' },
  };
}

function stagedResources(
  { spec: { storage } }: VolumeRestore,
  { spec: { resources } }: PersistentVolumeClaim,
  backup: VolumeBackup,
): PersistentVolumeClaim['spec']['resources'] {
  const claimBytes = storageBytes(resources.requests);
  const bytes = storage === undefined ? restoredVolumeBytes(backup, claimBytes) : wholeUnits(storage);
  return bytes > claimBytes ? { requests: { storage: formatBytes(bytes) } } : resources;
}

/**
 * Turns the staging claim's progress into a step. The populate controller retries a failed copy forever, so the restore
 * fails at the first error, and its user learns of the problem.
 */
function progressOf({ status }: PersistentVolumeClaim, { backup, fillTask }: RestoreFacts): RestoreStep {
  const { reason = 'Staging', message = 'creating a new volume' } =
    conditionOf(status.conditions, populatedCondition) ?? {};
  if (reason === 'Staging' || progressReasons.includes(reason)) return report('Restoring', reason, message);
  if (reason === nodeUnreachableReason) return nodeLost(message.replace(/;.*/s, ''));
  // The populate controller's cache may not show yet that the backup has completed.
  if (reason === 'SourceNotReady' && backup && isRestorable(backup))
    return report('Restoring', reason, message);
  // The populate controller deselects a node on which it cannot create the volume.
  if (reason === waitsForConsumerReason)
    return fail('RestoreFailed', 'the chosen node does not exist or has no room');
  const failure = fillTask && scriptFailureOf(fillTask);
  if (failure) return fail(failure.reason, failure.message);
  return fail('RestoreFailed', message.replace(' and will be repeated', ''));
}

function replace(
  restore: VolumeRestore,
  change: ClaimSwitch,
  { staging, users }: { staging: PersistentVolumeClaim; users: readonly Task[] },
): RestoreStep {
  const { claim, to } = change;
  const holder = holderOf(claim);
  const stopping: RestoreState = {
    phase: 'Switching',
    reason: 'Stopping',
    message: "stopping the claim's tasks",
  };
  // The claim's request does not change. If the new volume is larger, record its size in the claim's status, so that
  // quotas count it.
  const isLarger =
    storageBytes(staging.spec.resources.requests) > storageBytes(claim.spec.resources.requests);
  if (isLarger && !claim.status.allocatedResources)
    return { do: 'charge', claim, capacity: to.spec.capacity, state: stopping };
  if (holder === undefined) return { do: 'hold', claim, state: stopping };
  if (holder !== holderFor(restore))
    return unreachableUser(users) ?? report('Switching', 'Waiting', `the claim is held by ${holder}`);
  const tasks = users.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  if (tasks.length > 0) return { do: 'stop', tasks, state: stopping };
  if (users.length > 0) return unreachableUser(users) ?? { do: 'report', state: stopping };
  const message = `the claim now has volume ${to.metadata.name}, with the data of backup ${restore.spec.backupName}${oldVolumeNote(change)}`;
  return { do: 'switch', change, staging, state: { phase: 'Completed', reason: 'Restored', message } };
}

/** Reports a task of the claim that cannot be stopped, because its node is unreachable. */
function unreachableUser(users: readonly Task[]): RestoreStep | undefined {
  const task = users.find(({ status }) => status.phase === 'Unknown');
  if (!task) return undefined;
  const node = task.spec.nodeName;
  const message = `task ${task.metadata.name} may still run on node ${node}, which is unreachable; if the machine is gone, run 'gantry remove ${node}'`;
  return report('Switching', nodeUnreachableReason, message);
}

function oldVolumeNote(change: ClaimSwitch): string {
  const { from } = change;
  if (!from || !retainsOldVolume(change)) return '';
  return mountErrorOf(from) === undefined
    ? `; any files that remain of its former volume stay in ${from.spec.local?.path} on node ${nodeOfVolume(from)}`
    : `; its former volume ${from.metadata.name} could not be mounted and may hold newer data, so it gets the reclaim policy Retain`;
}
