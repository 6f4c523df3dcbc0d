/**
 * Predicts what controllers do once a restore has changed the desired state, and adds the writes that keep them from
 * deleting data. Pure, apart from changing the plan.
 *
 * Invariant: no restore leads to the deletion of a volume's data or of a volume backup.
 */
import { addToGroup } from '../../../lib/group-by.ts';
import { scheduleLabel } from '../../kinds/backups/backup-names.ts';
import { backupsAtRisk } from '../../kinds/backups/retention-changes.ts';
import { artifactOwnerUids, loweredRunLimit } from '../../kinds/jobs/run-retention.ts';
import {
  autoscalerTargetOf,
  claimsScaledAway,
  deletesClaimsWhenScaled,
  retainWhenScaledAnnotation,
} from '../../kinds/jobs/scaled-claims.ts';
import { artifactsFinalizer, names, storedReference } from '../../kinds/names.ts';
import type {
  PersistentVolume,
  PersistentVolumeClaim,
  VolumeBackup,
  VolumeBackupSchedule,
} from '../../kinds/resources.ts';
import { parseConfigPins } from '../../kinds/tasks/config-pins.ts';
import { valueAt } from '../../meta/field-path.ts';
import { type AnyObject, type KubeObject, keyOf, type ObjectMeta } from '../../meta/object-meta.ts';
import { walkOwnership } from '../../meta/owner-walk.ts';
import { kindId, storeKey } from '../objects/keys.ts';
import { isDoneDeleting } from '../objects/object-lifecycle.ts';
import type { KeptObjects } from './kept-objects.ts';
import { type Item, ownerUidOf, type RegistryState } from './registry-state.ts';
import type { Placed, PlannedWrite, RestorePlan } from './restore-plan.ts';

const claims = kindId(names.PersistentVolumeClaim);
const backups = kindId(names.VolumeBackup);
const tasks = kindId(names.Task);
const autoscalers = kindId(names.HorizontalPodAutoscaler);
const builtInKinds = new Set(Object.values(names).map(kindId));

export function protectData(
  plan: RestorePlan,
  { saved, kept }: { saved: RegistryState; kept: KeptObjects },
): void {
  for (const item of plan.now.objects.values()) if (kept.has(item)) detachFromEndingOwners(item, plan);
  retainScaledClaims(plan);
  for (const claim of plan.now.ofKind(claims)) retainVolumeOfOwnedClaim(claim, plan);
  exemptBackupsFromRetention(plan);
  keepArtifacts(plan);
  for (const item of [...plan.now.ofKind(claims), ...plan.now.ofKind(backups)])
    if (isDeletionUndone(item, saved, plan)) cancelDeletion(item, plan);
}

const nameOf = ({ kind, metadata }: KubeObject): string => `${kind} ${metadata.name}`;

function withMetadata<T extends KubeObject>(object: T, changes: Partial<ObjectMeta>): T {
  return { ...object, metadata: { ...object.metadata, ...changes } };
}

function inNamespace<T extends KubeObject>(all: readonly Placed<T>[]): (of: KubeObject) => T[] {
  const groups = new Map<string | undefined, T[]>();
  for (const { object } of all) {
    const { namespace } = object.metadata;
    addToGroup(groups, namespace, object);
  }
  return ({ metadata }) => groups.get(metadata.namespace) ?? [];
}

/**
 * Keeps the garbage collector from deleting an object with its owners. The claim of an ephemeral volume stays
 * attached, because a later task of the same name could not start while that claim exists.
 */
function detachFromEndingOwners(item: Item, plan: RestorePlan): void {
  const { ownerReferences: before = [], ...metadata } = item.object.metadata;
  const ending = before.filter(({ uid }) => {
    const owner = plan.now.withUid(uid);
    return owner && plan.ends(owner) && !(owner.kindId === tasks && item.kindId === claims);
  });
  if (ending.length === 0) return;
  const ownerReferences = before.filter((owner) => !ending.includes(owner));
  plan.protect(
    item,
    { ...item.object, metadata: ownerReferences.length > 0 ? { ...metadata, ownerReferences } : metadata },
    `kept with its data, although its owner ${ending[0]!.kind} ${ending[0]!.name} is deleted`,
  );
}

function retainScaledClaims(plan: RestorePlan): void {
  const claimsBeside = inNamespace(plan.now.ofKind(claims));
  const retained = new Set<KubeObject>();
  const retain = (workload: AnyObject, replicas: number | undefined): void => {
    for (const claim of claimsScaledAway(workload, claimsBeside(workload), replicas)) {
      if (retained.has(claim)) continue;
      retained.add(claim);
      const claimKey = storeKey(names.PersistentVolumeClaim, keyOf(claim));
      const latest = plan.after(claimKey)!;
      const annotations = { ...latest.metadata.annotations, [retainWhenScaledAnnotation]: 'true' };
      plan.protect(
        { key: claimKey, kindId: claims, object: latest },
        withMetadata(latest, { annotations }),
        `kept with its data, although ${nameOf(workload)} has whenScaled: Delete and may be scaled down; it gets the annotation ${retainWhenScaledAnnotation}`,
      );
    }
  };
  for (const { key, object, isRemoval } of [...plan.writes.values()]) {
    const present = plan.now.objects.get(key);
    if (isRemoval || object.metadata.deletionTimestamp || (present && !plan.changesSpec(present))) continue;
    const target = autoscalerTargetOf(object);
    const workloadKey = target ? storeKey(target.kind, `${object.metadata.namespace}/${target.name}`) : key;
    const workload = plan.now.objects.has(workloadKey) ? plan.after(workloadKey) : undefined;
    if (workload) retain(workload, target?.minReplicas);
  }
  // An operator may derive any number of replicas from the earlier spec of its custom resource.
  for (const item of plan.now.objects.values())
    if (
      deletesClaimsWhenScaled(item.object) &&
      !plan.ends(item) &&
      changedCustomResource(ownersOf(item, plan.now), plan)
    )
      retain(item.object, 0);
}

/** Returns the chain of an object's controlling owners, nearest first. */
function ownersOf(item: Item, now: RegistryState): Item[] {
  return [...walkOwnership(item, (one) => [now.withUid(ownerUidOf(one) ?? '')])].slice(1);
}

function changedCustomResource(owners: readonly Item[], plan: RestorePlan): Item | undefined {
  return owners.find((one) => !builtInKinds.has(one.kindId) && plan.changesSpec(one));
}

/** Reports whether the restore may lead to the end of a task. `chain` is the task, followed by its owners. */
function mayEndTask(chain: readonly Item[], plan: RestorePlan): boolean {
  const { metadata } = chain[0]!.object;
  const followsChangedSettings = [...parseConfigPins(metadata).keys()].some((pinned) => {
    const [kind, name] = pinned.split('/');
    return plan.writes.has(
      storeKey(kind === 'secret' ? names.Secret : names.ConfigMap, `${metadata.namespace}/${name}`),
    );
  });
  const isScaledBy = ({ kindId: kind, object, isRemoval }: PlannedWrite): boolean =>
    kind === autoscalers &&
    !isRemoval &&
    object.metadata.namespace === metadata.namespace &&
    chain.some((one) => one.object.metadata.name === valueAt(object, 'spec.scaleTargetRef.name'));
  return (
    followsChangedSettings ||
    chain.some((one) => plan.ends(one) || plan.changesSpec(one)) ||
    [...plan.writes.values()].some(isScaledBy)
  );
}

/** Returns why the claim may be deleted after the restore, in a way that the restore cannot prevent. */
function threatTo(claim: Item, plan: RestorePlan): string | undefined {
  const owners = ownersOf(claim, plan.now);
  const [owner] = owners;
  if (!owner || owner.object.metadata.deletionTimestamp) return undefined;
  const name = `claim ${keyOf(claim.object)}`;
  if (owner.kindId === tasks)
    return mayEndTask(owners, plan)
      ? `the ephemeral ${name} is deleted when task ${owner.object.metadata.name} ends`
      : undefined;
  const custom = changedCustomResource(owners, plan);
  return custom && !plan.ends(owner)
    ? `the operator of ${nameOf(custom.object)} may delete ${name}`
    : undefined;
}

function retainVolumeOfOwnedClaim(claim: Item, plan: RestorePlan): void {
  const { volumeName = '' } = (claim.object as PersistentVolumeClaim).spec;
  const item = plan.now.objects.get(storeKey(names.PersistentVolume, volumeName));
  const threat = item && threatTo(claim, plan);
  const volume = item && plan.after<PersistentVolume>(item.key);
  if (!threat || !volume || volume.spec.claimRef?.uid !== claim.object.metadata.uid) return;
  if (volume.spec.persistentVolumeReclaimPolicy !== 'Delete') return;
  const retained = { ...volume, spec: { ...volume.spec, persistentVolumeReclaimPolicy: 'Retain' } };
  plan.protect(item, retained, `its reclaim policy becomes Retain, because ${threat}`);
}

function exemptBackupsFromRetention(plan: RestorePlan): void {
  const backupsBeside = inNamespace(plan.allAfter<VolumeBackup>(backups));
  for (const { key, object: next } of plan.allAfter<VolumeBackupSchedule>(
    kindId(names.VolumeBackupSchedule),
  )) {
    if (!plan.writes.has(key) || next.metadata.deletionTimestamp) continue;
    const own = backupsBeside(next).filter(
      ({ metadata }) => metadata.labels?.[scheduleLabel] === next.metadata.name,
    );
    // If all of the schedule's volume backups come from the restored file, they already satisfy the restored retention.
    if (!own.some(({ metadata }) => plan.now.withUid(metadata.uid ?? ''))) continue;
    const present = plan.now.objects.get(key)?.object as VolumeBackupSchedule | undefined;
    for (const backup of backupsAtRisk({ present, next }, own)) {
      const { [scheduleLabel]: _schedule, ...labels } = backup.metadata.labels ?? {};
      plan.protect(
        { key: storeKey(names.VolumeBackup, keyOf(backup)), kindId: backups, object: backup },
        withMetadata(backup, { labels }),
        `kept until you delete it, because the restored retention of ${nameOf(next)} could expire it`,
      );
    }
  }
}

/**
 * Gives the backup's objects their present TTL and history limits where the earlier ones would expire a workflow with
 * its artifacts. Changes `saved`, and so must run before the state is reset.
 */
export function keepRunLimits(saved: RegistryState, plan: RestorePlan): void {
  const workflows = plan.now.ofKind(kindId(names.Workflow));
  for (const uid of new Set(workflows.flatMap(({ object }) => artifactOwnerUids(object)))) {
    const present = plan.now.withUid(uid ?? '')?.object;
    const old = saved.withUid(uid ?? '');
    if (!present || !old) continue;
    let { object } = old;
    for (let field = loweredRunLimit(present, object); field; field = loweredRunLimit(present, object)) {
      const { [field]: _earlier, ...spec } = object.spec ?? {};
      const limit = present.spec?.[field];
      object = { ...object, spec: limit === undefined ? spec : { ...spec, [field]: limit } };
      plan.except('keep', present, `its spec.${field} stays, because the earlier one could delete artifacts`);
    }
    if (object !== old.object) saved.replace(old, object);
  }
}

/** Removes the artifacts finalizer from workflows that the restore deletes, so that their files stay in their store. */
function keepArtifacts(plan: RestorePlan): void {
  for (const item of plan.now.ofKind(kindId(names.Workflow))) {
    const write = plan.writes.get(item.key);
    const { finalizers = [], deletionTimestamp } = write?.object.metadata ?? {};
    if (!write || write.isRemoval || item.object.metadata.deletionTimestamp) continue;
    if (!deletionTimestamp || !finalizers.includes(artifactsFinalizer)) continue;
    const object: AnyObject = withMetadata(write.object, {
      finalizers: finalizers.filter((name) => name !== artifactsFinalizer),
    });
    const detail = 'its artifacts stay in their store';
    plan.writes.set(item.key, {
      ...write,
      object,
      detail,
      effect: 'remove',
      isRemoval: isDoneDeleting(object),
    });
  }
}

/**
 * Reports whether the restore should cancel the deletion of a terminating claim or VolumeBackup. A VolumeBackup that
 * is deleted together with its namespace keeps its data only while that namespace is terminating.
 */
function isDeletionUndone(item: Item, saved: RegistryState, plan: RestorePlan): boolean {
  const { namespace = '', uid, deletionTimestamp } = item.object.metadata;
  if (deletionTimestamp === undefined) return false;
  const namespaceKey = storeKey(names.Namespace, namespace);
  if (plan.now.objects.get(namespaceKey)?.object.metadata.deletionTimestamp)
    return plan.writes.has(namespaceKey) && !plan.after(namespaceKey)?.metadata.deletionTimestamp;
  const old = saved.objects.get(item.key)?.object.metadata;
  return (
    item.kindId === claims &&
    old?.uid === uid &&
    !old?.deletionTimestamp &&
    !old?.ownerReferences?.some((owner) => storedReference(owner).kind === names.Task.kind)
  );
}

function cancelDeletion(item: Item, plan: RestorePlan): void {
  const object = plan.after(item.key)!;
  const {
    deletionTimestamp: _time,
    deletionGracePeriodSeconds: _grace,
    ownerReferences: owners = [],
    ...rest
  } = object.metadata;
  // Drop owners that are gone or terminating, or the garbage collector would delete the object again.
  const ownerReferences = owners.filter(({ uid }) => {
    const owner = plan.now.withUid(uid);
    return owner && !plan.after(owner.key)?.metadata.deletionTimestamp && !plan.ends(owner);
  });
  const metadata = ownerReferences.length > 0 ? { ...rest, ownerReferences } : rest;
  plan.protect(item, { ...object, metadata }, 'its deletion is cancelled');
}
