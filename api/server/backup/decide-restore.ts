/**
 * Computes the writes that restore a backup, by comparing the backup with the current store contents
 * (docs/design/0027). Has no side effects. The plan is made in four steps:
 *
 * 1. What cannot or must not come back is removed from the backup, or adapted to this cluster.
 * 2. The desired state is reset (reset-state.ts), or replaced if the backup is from another cluster (replace-state.ts).
 * 3. Restored volumes are matched with the present ones, and restored observations are withdrawn.
 * 4. Data is protected from what controllers will do afterwards (protect-data.ts, guarded-restore.ts).
 *
 * Invariant: planning the same restore again afterwards yields no further writes.
 */

import type { AddressRange } from '../../../lib/ip-address.ts';
import { sameJson } from '../../../lib/json.ts';
import { isSharedStoragePart } from '../../kinds/data-guards/needed-state.ts';
import { repeatedWorkOf } from '../../kinds/data-guards/stored-data.ts';
import { loweredRunLimitNote } from '../../kinds/jobs/run-retention.ts';
import { kindsWith, names } from '../../kinds/names.ts';
import type { PersistentVolume, VolumeSnapshotContent } from '../../kinds/resources.ts';
import { volumeNameOfKey } from '../../kinds/storage/encrypted-volume.ts';
import { holdsSnapshot } from '../../kinds/storage/volume-names.ts';
import { ApiError } from '../../meta/api-error.ts';
import { didYouMean, suggestionText } from '../../meta/field-path.ts';
import { kindId, storeKey } from '../objects/keys.ts';
import { reassignAddresses, settingsWarnings } from './cluster-settings.ts';
import { dropEndedContents } from './ended-contents.ts';
import { addProtections, applyRefusals } from './guarded-restore.ts';
import { KeptObjects } from './kept-objects.ts';
import { isMachineRecord } from './machine-records.ts';
import { protectData } from './protect-data.ts';
import { clusterKey, type Item, ownerUidOf, type RegistryState } from './registry-state.ts';
import { replaceState } from './replace-state.ts';
import { type MarkForDeletion, resetState } from './reset-state.ts';
import { RestorePlan } from './restore-plan.ts';
import { matchRevivedVolumes } from './revived-volumes.ts';
import { withdrawObservations } from './unconfirmed-status.ts';

export interface RestoreOptions {
  end: MarkForDeletion;
  nowMs: number;
  serviceRanges: readonly AddressRange[];
  /** Reports whether the cluster has a kind with this ID. */
  hasKind(kindId: string): boolean;
  /** The only namespace to restore. If unset, the whole cluster is restored. */
  namespace?: string | undefined;
}

const namespaces = kindId(names.Namespace);
const tasks = kindId(names.Task);
const volumeRestores = kindId(names.VolumeRestore);

/** Changes `saved`. Throws ApiError NotFound or Conflict if the backup cannot be restored. */
export function decideRestore(
  saved: RegistryState,
  now: RegistryState,
  options: RestoreOptions,
): RestorePlan {
  const { namespace, end, serviceRanges, nowMs } = options;
  const plan = new RestorePlan(now);
  const isNewCluster =
    namespace === undefined && (now.cluster === undefined || now.cluster !== saved.cluster);
  const isOutOfScope = (item: Item): boolean =>
    namespace !== undefined && namespaceOf(item, saved) !== namespace;
  const kept = new KeptObjects(now);
  if (isNewCluster) plan.warnings.push(...settingsWarnings(saved, now, serviceRanges));
  if (namespace !== undefined) requireNamespace(saved, namespace);
  for (const item of [...saved.objects.values()].filter(isOutOfScope)) saved.delete(item);
  const formerUids = keepNamespaceUids(saved, now, { kept, isNewCluster });
  if (!isNewCluster) dropEndedContents(saved, plan);
  dropUnrestorable(saved, plan, { ...options, isNewCluster, formerUids });
  const facts = { saved, kept, end, isOutOfScope };
  const amendments = applyRefusals(plan, facts);
  const addressChanges = reassignAddresses(saved, { plan, serviceRanges, isOutOfScope });

  (isNewCluster ? replaceState : resetState)(plan, facts);
  for (const key of plan.writes.keys())
    if (isMachineRecord(key, now.objects.has(key))) plan.writes.delete(key);
  for (const [key, detail] of [...addressChanges, ...amendments])
    if (plan.writes.has(key)) plan.amend(key, plan.after(key)!, detail);
  describeWorkloadChanges(plan);

  matchRevivedVolumes(plan, { isNewCluster, nowMs });
  withdrawObservations(plan, { nowMs, formerUids });
  protectData(plan, { saved, kept });
  addProtections(plan);
  for (const item of now.objects.values())
    if (kept.has(item) && !isOutOfScope(item) && !plan.writes.has(item.key))
      kept.explain(item, saved.objects.get(item.key), plan);
  return plan;
}

/** Returns the namespace that an object belongs to. A volume, its key and a snapshot content follow their user. */
function namespaceOf({ kindId: kind, object }: Item, saved: RegistryState): string | undefined {
  if (kind === namespaces) return object.metadata.name;
  if (kind === kindId(names.VolumeSnapshotContent))
    return (object as VolumeSnapshotContent).spec.volumeSnapshotRef.namespace;
  const encrypted = kind === kindId(names.Secret) ? volumeNameOfKey(object.metadata) : undefined;
  const ofKey = encrypted && saved.objects.get(storeKey(names.PersistentVolume, encrypted));
  if (ofKey) return namespaceOf(ofKey, saved);
  if (kind !== kindId(names.PersistentVolume)) return object.metadata.namespace;
  const volume = object as PersistentVolume;
  const content = holdsSnapshot(volume) ? saved.withUid(volume.spec.claimRef?.uid ?? '') : undefined;
  return content ? namespaceOf(content, saved) : volume.spec.claimRef?.namespace;
}

function requireNamespace(saved: RegistryState, name: string): void {
  const { metadata } = saved.objects.get(storeKey(names.Namespace, name))?.object ?? {};
  if (metadata?.deletionTimestamp)
    throw new ApiError(
      'Conflict',
      `namespace ${JSON.stringify(name)} was already being deleted when the backup was taken; use an earlier backup`,
    );
  if (metadata) return;
  const guess = didYouMean(
    name,
    saved.ofKind(namespaces).map(({ object }) => object.metadata.name),
  );
  throw new ApiError(
    'NotFound',
    `the backup has no namespace ${JSON.stringify(name)}${suggestionText(guess)}`,
  );
}

/**
 * If a namespace exists both in the backup and now, and data is stored under its current UID, gives the backup's copy
 * that UID. Returns the UIDs that those namespaces had in the backup, by store key.
 */
function keepNamespaceUids(
  saved: RegistryState,
  now: RegistryState,
  { kept, isNewCluster }: { kept: KeptObjects; isNewCluster: boolean },
): Map<string, string> {
  const formerUids = new Map<string, string>();
  for (const old of saved.ofKind(namespaces)) {
    const { metadata } = old.object;
    const { uid, creationTimestamp } = now.objects.get(old.key)?.object.metadata ?? metadata;
    // The UID of kube-system identifies the cluster.
    const isNeeded = (): boolean => (old.key === clusterKey ? !isNewCluster : kept.needsUid(metadata.name));
    if (uid === metadata.uid || metadata.deletionTimestamp || !isNeeded()) continue;
    formerUids.set(old.key, metadata.uid ?? '');
    saved.replace(old, { ...old.object, metadata: { ...metadata, uid, creationTimestamp } });
  }
  return formerUids;
}

interface Circumstances extends RestoreOptions {
  isNewCluster: boolean;
  formerUids: ReadonlyMap<string, string>;
}

/** Removes from the backup what this cluster cannot hold, and the work on volumes that was in progress. */
function dropUnrestorable(saved: RegistryState, plan: RestorePlan, circumstances: Circumstances): void {
  const { isNewCluster } = circumstances;
  const hasOwnSharedStorage =
    !isNewCluster || [...plan.now.objects.values()].some(({ object }) => isSharedStoragePart(object));
  const isDropped = (item: Item): boolean => {
    if (plan.now.objects.has(item.key)) return false;
    const problem = whyUnusable(item, circumstances);
    if (problem !== undefined) plan.except('skip', item.object, problem);
    return (
      problem !== undefined ||
      repeatedWorkOf(item.object, { isNewCluster }) !== undefined ||
      isStagingClaim(item, saved) ||
      (hasOwnSharedStorage && isSharedStoragePart(item.object) && item.kindId !== tasks)
    );
  };
  for (const item of [...saved.objects.values()].filter(isDropped)) saved.delete(item);
}

function whyUnusable(
  { kindId: kind, object }: Item,
  { namespace, hasKind, formerUids }: Circumstances,
): string | undefined {
  if (namespace !== undefined && !hasKind(kind))
    return 'the cluster has no such kind; create its CustomResourceDefinition, and restore again';
  const isRecreated = formerUids.has(storeKey(names.Namespace, object.metadata.namespace ?? ''));
  return kind === kindId(names.StoredImage) && isRecreated
    ? 'it was stored for an earlier namespace of this name; build or push it again'
    : undefined;
}

function isStagingClaim(item: Item, saved: RegistryState): boolean {
  const owner = saved.withUid(ownerUidOf(item) ?? '');
  return owner?.kindId === volumeRestores && item.kindId === kindId(names.PersistentVolumeClaim);
}

/** Says what the controllers do to the tasks of the workloads whose spec is reset. */
function describeWorkloadChanges(plan: RestorePlan): void {
  const kinds = kindsWith(({ workload }) => workload).map(kindId);
  for (const { key, kindId: kind, object, effect } of [...plan.writes.values()]) {
    const [present = {}, next = {}] = [plan.now.objects.get(key)?.object.spec, object.spec];
    const expiry = effect === 'change' && loweredRunLimitNote(plan.now.objects.get(key)?.object, object);
    if (expiry) plan.amend(key, object, expiry);
    if (effect !== 'change' || !kinds.includes(kind)) continue;
    if (present['replicas'] !== next['replicas'])
      plan.amend(key, object, `scaled from ${present['replicas']} to ${next['replicas']}`);
    if (!sameJson(present['template'], next['template']))
      plan.amend(key, object, 'its tasks get the earlier template');
  }
}
