/**
 * Pure functions that make three decisions about PersistentVolumeClaims and PersistentVolumes:
 * - Which phase each object is in.
 * - Whether to bind a claim and a volume, because one names the other or because they match.
 * - When each object can be deleted.
 *
 * Binding a claim while its task is being scheduled is handled in api/server/binding/bind-claims.ts.
 */

import { isDeepStrictEqual } from 'node:util';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../api/kinds/resources.ts';
import { dataSourceOf, isUnpopulated } from '../../../api/kinds/storage/data-source.ts';
import { awaitsDirectory } from '../../../api/kinds/storage/directory-volume.ts';
import { isEncryptedVolume } from '../../../api/kinds/storage/encrypted-volume.ts';
import { reachOf, unmetCondition } from '../../../api/kinds/storage/volume-access.ts';
import { matchingVolumes } from '../../../api/kinds/storage/volume-matching.ts';
import {
  bindCompletedAnnotation,
  claimProtection,
  confirmedCondition,
  isBuiltInProvisioner,
  isDataMissing,
  isExternalProvisioner,
  isProvisioned,
  isUnconfirmed,
  localProvisioner,
  localVolumeFinalizer,
  mountErrorOf,
  nodeOfVolume,
  notMountedReason,
  provisionedByAnnotation,
  replacedWhileLostAnnotation,
  volumeProtection,
} from '../../../api/kinds/storage/volume-names.ts';
import { decideProvisioning, type ProvisioningFacts } from './provisioning.ts';
import type { ProvisioningAction } from './provisioning-actions.ts';
import { usableCapacity } from './size/expansion.ts';

export type ClaimAction =
  | { do: 'release' }
  | { do: 'setStatus'; status: PersistentVolumeClaim['status'] }
  /** Binds the claim to an available volume: one that the claim names, one that names the claim, or the best match. */
  | { do: 'bind'; volume: PersistentVolume }
  | ProvisioningAction;

export interface ClaimFacts extends ProvisioningFacts {
  /** The volume named in the claim's spec.volumeName. */
  volume: PersistentVolume | undefined;
  /** Whether the claim's volume was provisioned on a node that no longer exists. */
  isNodeGone: boolean;
  /** The volumes whose claimRef names this claim. */
  reserved: readonly PersistentVolume[];
  /** The volumes that have no claim. */
  available?: readonly PersistentVolume[];
  /** Whether the claim is mounted by an active task that has been bound to a node. */
  isUsed: boolean;
}

export function decideClaim(
  claim: PersistentVolumeClaim,
  { volume, isNodeGone, reserved, available = [], isUsed, ...provisioning }: ClaimFacts,
): ClaimAction[] {
  const { metadata, spec } = claim;
  if (metadata.deletionTimestamp !== undefined && metadata.finalizers?.includes(claimProtection))
    return isUsed ? [] : [{ do: 'release' }];
  const own =
    spec.volumeName !== undefined &&
    volume?.spec.claimRef?.uid === metadata.uid &&
    !(volume && isUnpopulated(volume))
      ? volume
      : undefined;
  const loss = own ? lossOf(own, isNodeGone) : brokenBinding(claim, volume);
  const wanted = claimStatus(claim, { volume: own, isLost: loss !== undefined });
  if (!isDeepStrictEqual(wanted, claim.status)) {
    const isNew = wanted.phase !== claim.status.phase;
    return [{ do: 'setStatus', status: wanted }, ...(isNew ? phaseEvents(claim, wanted.phase, loss) : [])];
  }
  if (own)
    return metadata.annotations?.[bindCompletedAnnotation] === undefined
      ? [{ do: 'annotate', annotations: { [bindCompletedAnnotation]: 'yes' } }]
      : [];
  const free = spec.volumeName === undefined ? reserved : volume ? [volume] : [];
  const [candidate] = free.filter(
    (one) => isFreeFor(one, claim) && !isUnpopulated(one) && !awaitsDirectory(one),
  );
  if (candidate) return [{ do: 'bind', volume: candidate }];
  if (wanted.phase === 'Lost' || spec.volumeName !== undefined) return [];
  const isProvided = reserved.some((one) => one.spec.claimRef?.uid === metadata.uid);
  const match = isProvided ? undefined : bestMatch(claim, available, provisioning);
  if (match) return [{ do: 'bind', volume: match }];
  // The populate controller provisions the volumes that Gantry fills from a data source.
  if (dataSourceOf(claim) && isBuiltInProvisioner(provisioning.storageClass?.provisioner)) return [];
  return metadata.deletionTimestamp === undefined ? decideProvisioning(claim, provisioning) : [];
}

/**
 * Returns the existing volume that suits the claim best. With WaitForFirstConsumer, returns none until a scheduler
 * has selected a node. A claim of a local class always gets a new volume, as it does when a task is bound.
 */
function bestMatch(
  claim: PersistentVolumeClaim,
  available: readonly PersistentVolume[],
  { storageClass, selectedNode }: ProvisioningFacts,
): PersistentVolume | undefined {
  if (storageClass?.provisioner === localProvisioner || claim.metadata.deletionTimestamp) return undefined;
  const matches = matchingVolumes(claim, available);
  if (storageClass?.volumeBindingMode !== 'WaitForFirstConsumer') return matches[0];
  if (!selectedNode) return undefined;
  const node = { ...selectedNode.metadata, volumeTypes: selectedNode.status.volumeTypes };
  return matches.find((volume) => !unmetCondition(reachOf(volume), node));
}

/** As in Kubernetes, a claim that is recreated with the annotation of its binding does not wait for its former volume. */
function brokenBinding(
  { metadata, spec }: PersistentVolumeClaim,
  volume: PersistentVolume | undefined,
): string | undefined {
  if (!spec.volumeName || metadata.annotations?.[bindCompletedAnnotation] === undefined) return undefined;
  if (!volume) return `PersistentVolume ${spec.volumeName} no longer exists`;
  const { uid = metadata.uid } = volume.spec.claimRef ?? {};
  return uid === metadata.uid
    ? undefined
    : `spec.claimRef of PersistentVolume ${spec.volumeName} has the UID of another claim`;
}

/** Returns why an existing volume's data is inaccessible, or undefined if the data is accessible. */
function lossOf(volume: PersistentVolume, isNodeGone: boolean): string | undefined {
  const { metadata, spec } = volume;
  const place = `the data of volume ${metadata.name} was in ${spec.local?.path} on node ${nodeOfVolume(volume)}`;
  if (isNodeGone)
    return `${place}, and that node no longer exists; rejoin the machine under the same node name`;
  if (!isDataMissing(volume)) return undefined;
  const mountError = mountErrorOf(volume);
  return mountError === undefined
    ? `${place}, and that directory is missing or outside the node's volume directory; mount its disk again, or restore the claim with 'gantry volume restore'`
    : `${place}, and the node cannot mount it: ${mountError}; ${isEncryptedVolume(volume) ? 'fix that' : "repair the volume's image"}, or restore the claim with 'gantry volume restore'`;
}

function phaseEvents(
  { spec }: PersistentVolumeClaim,
  phase: string,
  loss: string | undefined,
): ClaimAction[] {
  if (phase === 'Lost')
    return [
      {
        do: 'tell',
        type: 'Warning',
        reason: 'ClaimLost',
        message: loss ?? `PersistentVolume ${spec.volumeName} no longer exists`,
      },
    ];
  if (phase !== 'Bound') return [];
  return [{ do: 'tell', type: 'Normal', reason: 'Bound', message: `bound to volume ${spec.volumeName}` }];
}

function claimStatus(
  { status }: PersistentVolumeClaim,
  { volume, isLost }: { volume: PersistentVolume | undefined; isLost: boolean },
): PersistentVolumeClaim['status'] {
  const {
    capacity: _capacity,
    accessModes: _modes,
    ...rest
  } = withConfirmation(status, isLost ? undefined : volume);
  if (volume) {
    const [{ accessModes }, capacity] = [volume.spec, usableCapacity({ status }, volume)];
    return { ...rest, phase: isLost ? 'Lost' : 'Bound', accessModes, capacity };
  }
  const hadOne = status.phase === 'Bound' || status.phase === 'Lost';
  return { ...rest, phase: hadOne || isLost ? 'Lost' : 'Pending' };
}

/** Gives the claim the condition Confirmed=Unknown until a node has found or mounted its restored volume. */
function withConfirmation(
  status: PersistentVolumeClaim['status'],
  volume: PersistentVolume | undefined,
): PersistentVolumeClaim['status'] {
  const { conditions: before = [], ...rest } = status;
  const conditions = before.filter(({ type }) => type !== confirmedCondition);
  const isMarked = conditions.length < before.length;
  if (isMarked === (volume !== undefined && isUnconfirmed(volume))) return status;
  if (volume && !isMarked) {
    const [reason, pending] = isProvisioned(volume)
      ? ['Unconfirmed', `node ${nodeOfVolume(volume)} has not confirmed its data`]
      : [notMountedReason, 'no task has mounted it since'];
    const message = `the volume was restored, and ${pending}`;
    conditions.push({ type: confirmedCondition, status: 'Unknown', reason, message });
  }
  return conditions.length > 0 ? { ...rest, conditions } : rest;
}

/**
 * Returns whether a volume can be bound to the claim. The volume's claimRef must be unset or must name this
 * claim. The storage class, volume mode and access modes must also match.
 */
function isFreeFor({ metadata, spec }: PersistentVolume, claim: PersistentVolumeClaim): boolean {
  const { claimRef, storageClassName = '', accessModes, volumeMode } = spec;
  const isKept = claimRef?.name === claim.metadata.name && claimRef.namespace === claim.metadata.namespace;
  // Also accept a volume whose claimRef already has this claim's uid. An earlier attempt to bind the two may
  // have updated the volume but not the claim.
  const isOwn = claimRef?.uid === undefined || claimRef.uid === claim.metadata.uid;
  return (
    metadata.deletionTimestamp === undefined &&
    (claimRef === undefined || (isKept && isOwn)) &&
    storageClassName === (claim.spec.storageClassName ?? '') &&
    volumeMode === claim.spec.volumeMode &&
    claim.spec.accessModes.every((mode) => accessModes.includes(mode))
  );
}

export type VolumeAction =
  | { do: 'setPhase'; phase: PersistentVolume['status']['phase'] }
  | { do: 'delete' }
  | { do: 'confirm' }
  | { do: 'drop'; finalizer: string };

export interface VolumeFacts {
  /** Whether the claim in the volume's claimRef exists. The UID must match as well as the name. */
  hasClaim: boolean;
  /** Whether the volume's node exists, so that its agent can delete the data. */
  hasNode: boolean;
  /** Whether a data task works on the volume. Only known for a volume that is being deleted. */
  hasDataTask?: boolean;
  /** Whether the volume is unconfirmed, and a task has mounted it since its restore. */
  wasMounted?: boolean;
}

export function decideVolume(
  volume: PersistentVolume,
  { hasClaim, hasNode, hasDataTask, wasMounted }: VolumeFacts,
): VolumeAction[] {
  const { metadata, spec, status } = volume;
  const phase = spec.claimRef?.uid === undefined ? 'Available' : hasClaim ? 'Bound' : 'Released';
  const { deletionTimestamp, finalizers = [] } = metadata;
  if (deletionTimestamp !== undefined) {
    if (phase !== 'Bound' && !hasDataTask && finalizers.includes(volumeProtection))
      return [{ do: 'drop', finalizer: volumeProtection }];
    // If the volume's node no longer exists, remove the local volume finalizer here. Normally the node's
    // agent removes that finalizer after it has deleted the data.
    if (!hasNode && finalizers.join() === localVolumeFinalizer)
      return [{ do: 'drop', finalizer: localVolumeFinalizer }];
  }
  if (phase !== status.phase) return [{ do: 'setPhase', phase }];
  if (wasMounted) return [{ do: 'confirm' }];
  // An external provisioner deletes the data and then the PersistentVolume. Deleting it here would leak the data.
  if (isExternalProvisioner(metadata.annotations?.[provisionedByAnnotation])) return [];
  const isOver = phase === 'Released' && deletionTimestamp === undefined;
  // Also delete a lost volume that has been replaced. Its policy is Retain, so files that reappear on the node stay.
  const isLeftOver =
    metadata.annotations?.[replacedWhileLostAnnotation] !== undefined &&
    (!hasNode || (isDataMissing(volume) && mountErrorOf(volume) === undefined));
  return isOver && (spec.persistentVolumeReclaimPolicy === 'Delete' || isLeftOver) ? [{ do: 'delete' }] : [];
}
