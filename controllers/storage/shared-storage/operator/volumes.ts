/**
 * The operator's controllers for shared volumes. A volume is a CephFS subvolume with a quota, and with a key
 * that is valid only for its directory and its own RADOS namespace. Every step can be repeated.
 *
 * Invariant: a subvolume is deleted only if its PersistentVolume is released and has the reclaim policy Delete.
 */
import {
  PersistentVolume,
  PersistentVolumeClaim,
  Secret,
  StorageClass,
} from '../../../../api/kinds/resources.ts';
import { bytesOf } from '../../../../api/kinds/storage/local-volume.ts';
import { isSharedVolume, sharedProvisioner } from '../../../../api/kinds/storage/shared-storage.ts';
import { volumeProtection } from '../../../../api/kinds/storage/volume-names.ts';
import { undefinedIf } from '../../../../api/meta/api-error.ts';
import { conditionOf, withCondition } from '../../../../api/meta/conditions.ts';
import { keyOf, withoutFinalizer } from '../../../../api/meta/object-meta.ts';
import { wholeUnits } from '../../../../api/meta/quantity.ts';
import {
  type ControllerDefinition,
  controller,
  type ReconcileContext,
  type Result,
} from '../../../../client/controller.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { ignoringChanges } from '../../../toolkit/ignoring-changes.ts';
import { pools } from '../ceph-config.ts';
import type { Operator } from './cluster.ts';
import { radosNamespaceOf } from './subvolumes.ts';
import {
  secretOf,
  sharedVolume,
  sharedVolumeFinalizer,
  sharedVolumeOf,
  volumeNameOf,
  volumeSecret,
} from './volume-objects.ts';

const backoff = { baseMs: 1000, maxMs: 30_000 };

/** One claim at a time, so that two claims cannot both take the remaining capacity. */
export function sharedClaimController(operator: Operator): ControllerDefinition {
  return controller(PersistentVolumeClaim)
    .reads(PersistentVolume)
    .watches(StorageClass, (_class, { cache }) => cache(PersistentVolumeClaim).list().map(keyOf))
    .options({ name: 'shared-claims', concurrency: 1, backoff })
    .reconcile((claim, context) => reconcileClaim(claim, operator, context));
}

export function sharedVolumeController(operator: Operator): ControllerDefinition {
  return controller(PersistentVolume)
    .when(({ object }) => isSharedVolume(object))
    .options({ name: 'shared-volumes', concurrency: 1, backoff })
    .reconcile((volume, context) => reclaim(volume, operator, context));
}

async function reconcileClaim(
  claim: PersistentVolumeClaim,
  operator: Operator,
  context: ReconcileContext,
): Promise<void> {
  const { cache, events } = context;
  const { metadata, spec } = claim;
  if (metadata.deletionTimestamp !== undefined) return;
  const warn = (reason: string, message: string): void =>
    events.record(claim, { type: 'Warning', reason, message });
  const volume = sharedVolumeOf(claim, context);
  if (volume) {
    try {
      if (requestedBytes(claim) > bytesOf(volume)) await expand({ claim, volume }, operator, context);
    } catch (error) {
      warn('VolumeResizeFailed', messageOf(error));
      await setResizeError(claim, messageOf(error), context);
      throw error;
    }
    return setResizeError(claim, undefined, context);
  }
  const storageClass = cache(StorageClass).get(spec.storageClassName ?? '');
  if (spec.volumeName !== undefined || storageClass?.provisioner !== sharedProvisioner) return;
  if (
    cache(PersistentVolume)
      .list()
      .some((each) => isReservedFor(claim, each))
  )
    return;
  const unsupported = unsupportedReason(claim, storageClass);
  if (unsupported !== undefined) return warn('ProvisioningFailed', unsupported);
  await provision({ claim, storageClass }, operator, context).catch((error: unknown) => {
    warn('ProvisioningFailed', messageOf(error));
    throw error;
  });
}

/** An administrator reserves a retained volume for a new claim by naming the claim without a UID. */
function isReservedFor(
  { metadata }: PersistentVolumeClaim,
  { spec: { claimRef } }: PersistentVolume,
): boolean {
  const isNamed = claimRef?.name === metadata.name && claimRef.namespace === metadata.namespace;
  return isNamed && (claimRef.uid ?? metadata.uid) === metadata.uid;
}

async function setResizeError(
  claim: PersistentVolumeClaim,
  message: string | undefined,
  { client, clock }: ReconcileContext,
): Promise<void> {
  const type = 'ControllerResizeError';
  const { conditions: before = [] } = claim.status;
  if (conditionOf(before, type)?.message === message) return;
  const conditions =
    message === undefined
      ? before.filter((condition) => condition.type !== type)
      : withCondition(before, { type, status: 'True', message }, clock.now());
  await ignoringChanges(() =>
    client.updateStatus(PersistentVolumeClaim, { ...claim, status: { ...claim.status, conditions } }),
  );
}

const requestedBytes = ({ spec }: PersistentVolumeClaim): number =>
  wholeUnits(spec.resources.requests['storage'] ?? 0);

function unsupportedReason({ spec }: PersistentVolumeClaim, storageClass: StorageClass): string | undefined {
  const { parameters = {}, mountOptions = [], allowedTopologies = [] } = storageClass;
  const used = {
    'spec.volumeMode Block': spec.volumeMode === 'Block',
    'spec.selector': spec.selector !== undefined,
    'parameters in the StorageClass': Object.keys(parameters).length > 0,
    'mountOptions in the StorageClass': mountOptions.length > 0,
    'allowedTopologies in the StorageClass': allowedTopologies.length > 0,
  };
  const [field] = Object.entries(used).find(([, isUsed]) => isUsed) ?? [];
  return field && `shared volumes do not support ${field}`;
}

/** Returns the operator's latest report. Throws unless the volume can have this size now. */
async function requireRoom(
  { name, bytes }: { name: string; bytes: number },
  { latest }: Operator,
  { client }: ReconcileContext,
): Promise<NonNullable<Operator['latest']>> {
  if (!latest?.status.isAvailable) throw new Error('shared storage is not available at the moment');
  // List from the API server, because the cache may lack a volume that was just created for another claim.
  const { items } = await client.list(PersistentVolume);
  const others = items.filter((volume) => isSharedVolume(volume) && volume.metadata.name !== name);
  const free = latest.status.capacityBytes - others.reduce((sum, volume) => sum + bytesOf(volume), 0);
  if (bytes <= free) return latest;
  throw new Error(
    `shared storage has room for a volume of at most ${Math.max(0, Math.floor(free / 2 ** 20))}Mi; delete other claims, or add nodes`,
  );
}

async function provision(
  { claim, storageClass }: { claim: PersistentVolumeClaim; storageClass: StorageClass },
  operator: Operator,
  context: ReconcileContext,
): Promise<void> {
  const { ceph, subvolumes } = operator;
  const [name, bytes] = [volumeNameOf(claim), requestedBytes(claim)];
  const { monitors } = await requireRoom({ name, bytes }, operator, context);
  const path = await subvolumes.create(name, bytes);
  const namespace = radosNamespaceOf(name);
  // Without the flags `p` and `s`, the key can neither change the quota nor take snapshots.
  const key = await ceph(
    ...['auth', 'get-or-create-key', `client.${name}`, 'mon', 'allow r'],
    ...['mds', `allow rw path=${path}`, 'osd', `allow rw pool=${pools.data} namespace=${namespace}`],
  );
  await context.client
    .transact([
      { verb: 'create', resource: Secret, draft: volumeSecret(name, key.trim(), monitors) },
      {
        verb: 'create',
        resource: PersistentVolume,
        draft: sharedVolume(claim, storageClass, { path, monitors }),
      },
    ])
    .catch(undefinedIf('AlreadyExists'));
}

async function expand(
  { claim, volume }: { claim: PersistentVolumeClaim; volume: PersistentVolume },
  operator: Operator,
  context: ReconcileContext,
): Promise<void> {
  const [{ name }, bytes] = [volume.metadata, requestedBytes(claim)];
  await requireRoom({ name, bytes }, operator, context);
  await operator.subvolumes.resize(name, bytes);
  const body = { spec: { capacity: { storage: claim.spec.resources.requests['storage'] } } };
  await context.client.patch(PersistentVolume, { name }, { type: 'merge', body });
}

/** Applies the reclaim policy. Deletes the object before the data, so a concurrent change to it stops the deletion. */
async function reclaim(
  volume: PersistentVolume,
  { ceph, subvolumes }: Operator,
  { client, events }: ReconcileContext,
): Promise<Result | undefined> {
  const { name, uid, resourceVersion, deletionTimestamp, finalizers = [] } = volume.metadata;
  const deletesData = volume.spec.persistentVolumeReclaimPolicy === 'Delete';
  if (deletionTimestamp === undefined) {
    if (deletesData && volume.status.phase === 'Released')
      await ignoringChanges(() =>
        client.delete(PersistentVolume, { name }, { preconditions: { uid, resourceVersion } }),
      );
    return undefined;
  }
  if (finalizers.includes(volumeProtection) || !finalizers.includes(sharedVolumeFinalizer)) return undefined;
  if (deletesData)
    try {
      await ceph('auth', 'rm', `client.${name}`);
      // The volume counts against the capacity until its last file is gone. Other volumes get a turn meanwhile.
      if (!(await subvolumes.remove(name))) return { requeueAfterMs: 100 };
      await ignoringChanges(() => client.delete(Secret, secretOf(name)));
    } catch (error) {
      events.record(volume, { type: 'Warning', reason: 'VolumeFailedDelete', message: messageOf(error) });
      throw error;
    }
  return ignoringChanges(() =>
    client.update(PersistentVolume, withoutFinalizer(volume, sharedVolumeFinalizer)),
  );
}
