/**
 * Matches the claims, volumes and snapshots that a restore puts back with the volumes that exist now. A claim may have
 * been moved or expanded since the backup, and its data may have been retained or deleted. Pure, apart from changing
 * the plan.
 *
 * Invariant: a volume that is put back is neither reclaimed nor overwritten, because it may hold newer data.
 */
import { sha256Hex } from '../../../lib/sha256.ts';
import { names, systemNamespace } from '../../kinds/names.ts';
import type {
  PersistentVolume,
  PersistentVolumeClaim,
  VolumeSnapshotContent,
} from '../../kinds/resources.ts';
import { dataSourceOf, isUnpopulated } from '../../kinds/storage/data-source.ts';
import {
  hasData,
  holdsSnapshot,
  isDataMissing,
  isProvisioned,
  localProvisioner,
  nodeOfVolume,
  unconfirmedAnnotation,
} from '../../kinds/storage/volume-names.ts';
import { storageBytes } from '../../kinds/storage/volume-size.ts';
import { type KubeObject, keyOf, timestamp } from '../../meta/object-meta.ts';
import type { RestoredVolume } from '../../meta/restore-report.ts';
import { kindId, storeKey } from '../objects/keys.ts';
import type { Placed, RestorePlan } from './restore-plan.ts';

const volumes = kindId(names.PersistentVolume);
const volumeKey = (name = ''): string => storeKey(names.PersistentVolume, name);

interface Circumstances {
  /**
   * Whether the backup comes from another cluster. If not, an object that is missing now was deleted, and its data
   * may have been deleted with it.
   */
  isNewCluster: boolean;
  nowMs: number;
}

export function matchRevivedVolumes(plan: RestorePlan, circumstances: Circumstances): void {
  const claims = kindId(names.PersistentVolumeClaim);
  const byClaim = new Map(
    plan.now.ofKind(volumes).map((item) => {
      const placed = item as Placed<KubeObject> as Placed<PersistentVolume>;
      return [placed.object.spec.claimRef?.uid, placed];
    }),
  );
  for (const claim of plan.revived<PersistentVolumeClaim>(claims))
    followPresentVolume(claim, byClaim.get(claim.object.metadata.uid), plan);
  for (const content of plan.revived<VolumeSnapshotContent>(kindId(names.VolumeSnapshotContent)))
    matchContent(content, plan, circumstances.isNewCluster);
  for (const volume of plan.revived<PersistentVolume>(volumes)) matchVolume(volume, plan, circumstances);
  for (const claim of plan.revived<PersistentVolumeClaim>(claims)) describeData(claim, plan);
}

function followPresentVolume(
  { key, object: claim }: Placed<PersistentVolumeClaim>,
  present: Placed<PersistentVolume> | undefined,
  plan: RestorePlan,
): void {
  const { metadata, spec } = claim;
  if (!present) {
    if (spec.volumeName !== undefined || !dataSourceOf(claim)) return;
    // Change the claim's UID, from which its volume's name is derived. A node may still hold the old volume, and
    // populating the claim from its data source would erase that volume.
    const uid = derivedUid(metadata.uid);
    plan.amend(key, { ...claim, metadata: { ...metadata, uid } });
    return;
  }
  const volume = present.object;
  if (volume.metadata.deletionTimestamp)
    plan.protect(present, released(volume), 'its deletion has begun, so its claim does not use it again');
  if (volume.metadata.deletionTimestamp || isUnpopulated(volume)) return;
  const { storage = '0' } = volume.spec.capacity;
  const isExpanded =
    isProvisioned(volume) && storageBytes({ storage }) > storageBytes(spec.resources.requests);
  const requests = isExpanded ? { ...spec.resources.requests, storage } : spec.resources.requests;
  const next = { ...spec, volumeName: volume.metadata.name, resources: { ...spec.resources, requests } };
  const status = { ...claim.status, capacity: volume.spec.capacity };
  plan.amend(
    key,
    { ...claim, spec: next, status } as KubeObject,
    isExpanded ? `expanded to ${storage} since the backup` : undefined,
  );
}

function derivedUid(uid = ''): string {
  const hex = sha256Hex(uid);
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*/, '$1-$2-$3-$4-$5');
}

/** Returns the volume with a `claimRef` UID that no claim has, so that its phase becomes Released. */
function released(volume: PersistentVolume): PersistentVolume {
  const { claimRef } = volume.spec;
  return {
    ...volume,
    spec: { ...volume.spec, claimRef: { ...claimRef, uid: `${claimRef?.uid ?? 'claim'}-replaced` } },
  };
}

function matchContent(
  { key, object: content }: Placed<VolumeSnapshotContent>,
  plan: RestorePlan,
  isNewCluster: boolean,
): void {
  const { driver, deletionPolicy, volumeSnapshotRef: reference } = content.spec;
  if (deletionPolicy !== 'Delete') return;
  const snapshot = plan.after(storeKey(names.VolumeSnapshot, `${reference.namespace}/${reference.name}`));
  const isWanted = !reference.uid || snapshot?.metadata.uid === reference.uid;
  if (!isNewCluster && (!isWanted || driver !== localProvisioner)) plan.writes.delete(key);
  else if (!isWanted)
    plan.amend(
      key,
      { ...content, spec: { ...content.spec, deletionPolicy: 'Retain' } } as KubeObject,
      'its deletion policy becomes Retain, because its snapshot is not restored',
    );
}

/** Returns the claim or the snapshot content that the volume names, if it exists after the restore. */
function holderOf(volume: PersistentVolume, plan: RestorePlan): KubeObject | undefined {
  const { namespace, name = '', uid } = volume.spec.claimRef ?? {};
  const holder = plan.after(
    holdsSnapshot(volume)
      ? storeKey(names.VolumeSnapshotContent, name)
      : storeKey(names.PersistentVolumeClaim, `${namespace}/${name}`),
  );
  return uid !== undefined && holder?.metadata.uid === uid ? holder : undefined;
}

function matchVolume(
  { key, object }: Placed<PersistentVolume>,
  plan: RestorePlan,
  { isNewCluster, nowMs }: Circumstances,
): void {
  const { metadata, spec } = object;
  const { claimRef, persistentVolumeReclaimPolicy: policy } = spec;
  const holder = holderOf(object, plan);
  const { volumeName = metadata.name } = (holder as Partial<PersistentVolumeClaim> | undefined)?.spec ?? {};
  // The new volume of an unfinished move is reserved for a claim that has the volume's own name.
  const isMoveTarget = claimRef?.namespace === systemNamespace && claimRef.name === metadata.name && !holder;
  const isOrphan = holder ? volumeName !== metadata.name : claimRef?.uid !== undefined || isMoveTarget;
  if (!isNewCluster) {
    const wasDeleted = policy === 'Delete' && (isOrphan || !isProvisioned(object));
    if (wasDeleted || (holder && isOrphan)) return void plan.writes.delete(key);
  }
  const annotations = { ...metadata.annotations, [unconfirmedAnnotation]: timestamp(nowMs) };
  const volume = { ...object, metadata: { ...metadata, annotations } };
  plan.amend(key, volume);
  if (!isOrphan || policy !== 'Delete' || metadata.deletionTimestamp) return;
  const orphan = released(volume);
  plan.amend(
    key,
    { ...orphan, spec: { ...orphan.spec, persistentVolumeReclaimPolicy: 'Retain' } } as KubeObject,
    'its reclaim policy becomes Retain, because no restored claim uses it',
  );
}

/** Adds to the plan's report where the data of a restored claim is. Marks the claim Lost if its volume is gone. */
function describeData({ key, object: claim }: Placed<PersistentVolumeClaim>, plan: RestorePlan): void {
  const { volumeName } = claim.spec;
  if (volumeName === undefined) return;
  const volume = plan.after<PersistentVolume>(volumeKey(volumeName));
  const owner = volume?.spec.claimRef?.uid ?? claim.metadata.uid;
  if (!volume || owner !== claim.metadata.uid) {
    const lost = { ...claim, status: { ...claim.status, phase: 'Lost' } };
    plan.amend(
      key,
      lost,
      `its volume ${volumeName} is gone; the claim is Lost until it is restored from a volume backup`,
    );
    return;
  }
  plan.amend(key, claim, whereDataIs(volume, plan));
}

function whereDataIs(volume: PersistentVolume, plan: RestorePlan): string {
  const { name } = volume.metadata;
  const node = nodeOfVolume(volume);
  const lost = 'the claim is Lost until it is restored from a volume backup';
  if (isProvisioned(volume) && !plan.after(storeKey(names.Node, node ?? '')))
    return `its node ${node} is gone; ${lost}`;
  if (plan.now.objects.has(volumeKey(name)))
    return isDataMissing(volume)
      ? `node ${node} cannot find the data of its volume ${name}; ${lost}`
      : `it gets its volume ${name} back, with the data that is there now`;
  return isProvisioned(volume)
    ? `node ${node} must confirm its data; otherwise ${lost}`
    : `Gantry cannot check the data of its volume ${name}; its health is Unknown until a task mounts it`;
}

/** Lists the local volumes that are put back and that had data, so that a preview can ask their nodes. */
export function restoredVolumes(plan: RestorePlan): RestoredVolume[] {
  return plan.revived<PersistentVolume>(volumes).flatMap(({ object: volume }) => {
    const [node, path] = [nodeOfVolume(volume), volume.spec.local?.path];
    if (!isProvisioned(volume) || !hasData(volume) || node === undefined || path === undefined) return [];
    const holder = holdsSnapshot(volume) ? undefined : holderOf(volume, plan);
    const { name } = volume.metadata;
    const isPutBackToo =
      holder &&
      (holder as PersistentVolumeClaim).spec.volumeName === name &&
      !plan.now.withUid(holder.metadata.uid ?? '');
    return [{ name, node, path, claim: isPutBackToo ? keyOf(holder) : undefined }];
  });
}
