/**
 * Detaches data from the objects that a restore deletes or replaces. Pure, apart from changing the plan.
 *
 * Invariant: no restore leads to the deletion of a volume's data or of a volume backup.
 */
import { artifactsFinalizer, names, storedReference } from '../../kinds/names.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../kinds/resources.ts';
import { parseConfigPins } from '../../kinds/tasks/config-pins.ts';
import { valueAt } from '../../meta/field-path.ts';
import { keyOf } from '../../meta/object-meta.ts';
import { walkOwnership } from '../../meta/owner-walk.ts';
import { kindId, storeKey } from '../objects/keys.ts';
import { isDoneDeleting } from '../objects/object-lifecycle.ts';
import type { KeptObjects } from './kept-objects.ts';
import { type Item, ownerUidOf, type RegistryState } from './registry-state.ts';
import type { PlannedWrite, RestorePlan } from './restore-plan.ts';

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
  for (const claim of plan.now.ofKind(claims)) retainVolumeOfOwnedClaim(claim, plan);
  keepArtifacts(plan);
  for (const item of [...plan.now.ofKind(claims), ...plan.now.ofKind(backups)])
    if (isDeletionUndone(item, saved, plan)) cancelDeletion(item, plan);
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

/** Returns the chain of an object's controlling owners, nearest first. */
export function ownersOf(item: Item, now: RegistryState): Item[] {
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
    ? `the operator of ${custom.object.kind} ${custom.object.metadata.name} may delete ${name}`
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

/** Removes the artifacts finalizer from workflows that the restore deletes, so that their files stay in their store. */
function keepArtifacts(plan: RestorePlan): void {
  for (const item of plan.now.ofKind(kindId(names.Workflow))) {
    const write = plan.writes.get(item.key);
    const { finalizers = [], deletionTimestamp } = write?.object.metadata ?? {};
    if (!write || write.isRemoval || item.object.metadata.deletionTimestamp) continue;
    if (!deletionTimestamp || !finalizers.includes(artifactsFinalizer)) continue;
    const others = finalizers.filter((name) => name !== artifactsFinalizer);
    const object = { ...write.object, metadata: { ...write.object.metadata, finalizers: others } };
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
