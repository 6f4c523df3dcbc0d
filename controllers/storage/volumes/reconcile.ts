/**
 * The PersistentVolume and PersistentVolumeClaim controllers. They update phases, protect claims and volumes
 * that are in use, start provisioning, and reclaim volumes whose claims were deleted. Every release or deletion is confirmed with
 * a live read, not just the cache.
 */

import { systemNamespace } from '../../../api/kinds/names.ts';
import {
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  type Resource,
  StorageClass,
  Task,
  VolumeSnapshotContent,
} from '../../../api/kinds/resources.ts';
import { isAvailable } from '../../../api/kinds/storage/volume-matching.ts';
import {
  claimKeysOfVolume,
  claimProtection,
  dataTaskLabel,
  dataTaskVolumes,
  holdsSnapshot,
  isProvisioned,
  nodeOfVolume,
  selectedNodeOf,
  unconfirmedAnnotation,
} from '../../../api/kinds/storage/volume-names.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { claimKeysOf } from '../../../api/kinds/tasks/task-references.ts';
import { hasReason, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { dnsSubdomainError } from '../../../api/meta/names.ts';
import {
  type KubeObject,
  keyOf,
  splitKey,
  timestamp,
  withoutFinalizer,
} from '../../../api/meta/object-meta.ts';
import {
  type Caches,
  controller,
  type Predicate,
  type ReconcileContext,
} from '../../../client/controller.ts';
import { messageOf } from '../../../lib/errors.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';
import { needsItsVolumes } from './data-task.ts';
import { type ClaimAction, decideClaim, decideVolume, type VolumeAction } from './decide.ts';
import { claimUserIndex, volumesToConfirm, wasMountedSinceRestore } from './mount-confirmation.ts';
import { deselect } from './provisioning.ts';

/**
 * An event filter for tasks that have PersistentVolumeClaims. It accepts an event only if the task starts or
 * stops using its claims.
 */
const whenItStopsUsing: Predicate<Task> = (change) =>
  claimKeysOf(change.object).length > 0 &&
  (change.type !== 'updated' || isUsing(change.old) !== isUsing(change.object));

/** A claim that has lost a volume to another claim must choose again, so the end of availability counts too. */
const whenAvailable: Predicate<PersistentVolume> = (change) =>
  isAvailable(change.object) || (change.type === 'updated' && isAvailable(change.old));

const whenItComesOrGoes: Predicate<Node> = ({ type }) => type !== 'updated';

export const claimController = controller(PersistentVolumeClaim)
  .index(Task, claimUserIndex, claimKeysOf)
  .watches(PersistentVolume, claimKeysOfVolume)
  .watches(Node, (node, caches) => volumesOn(node, caches).flatMap(claimKeysOfVolume), whenItComesOrGoes)
  .watches(Node, claimsThatSelect, ({ type }) => type === 'deleted')
  .watches(Task, claimKeysOf, whenItStopsUsing)
  .watches(StorageClass, pendingClaims)
  .watches(PersistentVolume, pendingClaims, whenAvailable)
  .options({ name: 'claims' })
  .reconcile(reconcileClaim);

export const volumeController = controller(PersistentVolume)
  .index(Task, claimUserIndex, claimKeysOf)
  .watches(PersistentVolumeClaim, ({ spec }) => (spec.volumeName === undefined ? [] : [spec.volumeName]))
  .watches(Node, (node, caches) => volumesOn(node, caches).map(keyOf), whenItComesOrGoes)
  .watches(PersistentVolumeClaim, volumesReservedFor, ({ type }) => type === 'deleted')
  .watches(VolumeSnapshotContent, volumesReservedFor, ({ type }) => type === 'deleted')
  .watches(Task, (task, caches) => [...dataTaskVolumes(task), ...volumesToConfirm(task, caches)])
  .options({ name: 'volumes' })
  .reconcile(reconcileVolume);

function pendingClaims(_changed: unknown, { cache }: Caches): string[] {
  return cache(PersistentVolumeClaim)
    .list()
    .filter(({ status }) => status.phase === 'Pending')
    .map(keyOf);
}

/** Returns the volumes that were provisioned for a snapshot or a claim, which need not name them. */
function volumesReservedFor({ metadata }: KubeObject, { cache }: Caches): string[] {
  return cache(PersistentVolume)
    .list()
    .filter((volume) => volume.spec.claimRef?.uid === metadata.uid)
    .map(keyOf);
}

function volumesOn({ metadata }: Node, { cache }: Caches): PersistentVolume[] {
  return cache(PersistentVolume)
    .list()
    .filter((volume) => nodeOfVolume(volume) === metadata.name);
}

function claimsThatSelect({ metadata }: Node, { cache }: Caches): string[] {
  return cache(PersistentVolumeClaim)
    .list()
    .filter((claim) => selectedNodeOf(claim) === metadata.name)
    .map(keyOf);
}

type Context = Pick<ReconcileContext, 'cache' | 'client' | 'events' | 'clock'>;

async function reconcileClaim(claim: PersistentVolumeClaim, context: Context): Promise<undefined> {
  const { cache, client } = context;
  const { volumeName, storageClassName = '' } = claim.spec;
  const key = keyOf(claim);
  const volumes = cache(PersistentVolume);
  const cached = volumeName === undefined ? undefined : volumes.get(volumeName);
  // After a switch to another volume, the cached volume may not name the claim yet. The claim is not Lost.
  const volume =
    volumeName === undefined || cached?.spec.claimRef?.uid === claim.metadata.uid
      ? cached
      : await client.get(PersistentVolume, { name: volumeName }).catch(undefinedIfNotFound);
  const isKept = ({ spec: { claimRef } }: PersistentVolume): boolean =>
    claimRef?.name === claim.metadata.name && claimRef.namespace === claim.metadata.namespace;
  const actions = decideClaim(claim, {
    volume,
    isNodeGone: volume !== undefined && isProvisioned(volume) && !(await hasNode(volume, context)),
    reserved: volumeName === undefined ? volumes.list().filter(isKept) : [],
    available: volumeName === undefined ? volumes.list().filter(isAvailable) : [],
    isUsed: claim.metadata.deletionTimestamp !== undefined && (await isUsed(key, claim, context)),
    storageClass: cache(StorageClass).get(storageClassName),
    selectedNode: volumeName === undefined ? await nodeNamed(selectedNodeOf(claim), context) : undefined,
  });
  await ignoringChanges(async () => {
    for (const action of actions) await actOnClaim(action, claim, context);
  });
}

/**
 * Returns whether any task uses the PersistentVolumeClaim. An unused claim may be deleted, and the cache may
 * be stale. If the cache shows no such task, the function therefore also lists the tasks from the API server.
 */
async function isUsed(
  key: string,
  { metadata }: PersistentVolumeClaim,
  { cache, client }: Context,
): Promise<boolean> {
  const uses = (task: Task): boolean => isUsing(task) && claimKeysOf(task).includes(key);
  const { namespace = '' } = metadata;
  if (cache(Task).by(claimUserIndex, key).some(isUsing)) return true;
  return (await client.list(Task, { namespace })).items.some(uses);
}

/**
 * Returns whether a task is bound to a node and still active. An unscheduled task does not block the deletion
 * of its claims.
 */
function isUsing({ spec, status }: Task): boolean {
  return spec.nodeName !== undefined && !isTerminal(status.phase);
}

async function actOnClaim(
  action: ClaimAction,
  claim: PersistentVolumeClaim,
  context: Context,
): Promise<void> {
  const { client, events } = context;
  const { name, uid, namespace = '', resourceVersion } = claim.metadata;
  switch (action.do) {
    case 'release':
      await client.update(PersistentVolumeClaim, withoutFinalizer(claim, claimProtection));
      return;
    case 'setStatus':
      await client.updateStatus(PersistentVolumeClaim, { ...claim, status: action.status });
      return;
    case 'bind': {
      const { volume } = action;
      const claimRef = {
        apiVersion: claim.apiVersion,
        kind: claim.kind,
        namespace,
        name,
        ...(uid === undefined ? {} : { uid }),
      };
      await client.update(PersistentVolume, { ...volume, spec: { ...volume.spec, claimRef } });
      const spec = { ...claim.spec, volumeName: volume.metadata.name };
      if (claim.spec.volumeName === undefined) await client.update(PersistentVolumeClaim, { ...claim, spec });
      return;
    }
    case 'annotate': {
      const body = { metadata: { resourceVersion, annotations: action.annotations } };
      await client.patch(PersistentVolumeClaim, { namespace, name }, { type: 'merge', body });
      return;
    }
    case 'provision':
      return provision(action.volume, claim, context);
    case 'tell':
      events.record(claim, { type: action.type, reason: action.reason, message: action.message });
  }
}

/** Creates a local volume that names the claim. The next reconcile binds the two. */
async function provision(
  volume: PersistentVolume,
  claim: PersistentVolumeClaim,
  context: Context,
): Promise<void> {
  try {
    await context.client.create(PersistentVolume, volume);
  } catch (error) {
    if (hasReason(error, 'AlreadyExists')) return;
    // The API server answers Conflict if the node's disk has no room for the volume.
    if (!hasReason(error, 'Conflict', 'NotFound')) throw error;
    for (const action of deselect(messageOf(error))) await actOnClaim(action, claim, context);
  }
}

async function reconcileVolume(volume: PersistentVolume, context: Context): Promise<undefined> {
  const actions = decideVolume(volume, {
    hasClaim: await hasClaim(volume, context),
    hasNode: await hasNode(volume, context),
    hasDataTask: volume.metadata.deletionTimestamp !== undefined && (await hasDataTask(volume, context)),
    wasMounted: wasMountedSinceRestore(volume, context),
  });
  await ignoringChanges(async () => {
    for (const action of actions) await actOnVolume(action, volume, context);
  });
}

async function hasDataTask({ metadata }: PersistentVolume, { client }: Context): Promise<boolean> {
  const { items } = await client.list(Task, { namespace: systemNamespace, labelSelector: dataTaskLabel });
  return items.some((task) => needsItsVolumes(task) && dataTaskVolumes(task).includes(metadata.name));
}

async function hasNode(volume: PersistentVolume, context: Context): Promise<boolean> {
  const name = nodeOfVolume(volume);
  return name === undefined || (await nodeNamed(name, context)) !== undefined;
}

async function nodeNamed(name: string | undefined, { cache, client }: Context): Promise<Node | undefined> {
  // The name can come from an annotation that a user wrote, and becomes part of a URL.
  if (name === undefined || dnsSubdomainError(name) !== undefined) return undefined;
  return cache(Node).get(name) ?? (await client.get(Node, { name }).catch(undefinedIfNotFound));
}

/**
 * Returns whether the volume's claim exists. Falls back to a live read, so that a stale cache cannot cause
 * the volume to be reclaimed.
 */
async function hasClaim(volume: PersistentVolume, { cache, client }: Context): Promise<boolean> {
  const { namespace, name, uid } = volume.spec.claimRef ?? {};
  if (uid === undefined || name === undefined) return false;
  const [holder, key]: [Resource<KubeObject>, string] = holdsSnapshot(volume)
    ? [VolumeSnapshotContent, name]
    : [PersistentVolumeClaim, `${namespace}/${name}`];
  const cached = cache(holder).get(key);
  if (cached?.metadata.uid === uid) return true;
  const live = await client.get(holder, splitKey(key)).catch(undefinedIfNotFound);
  return live?.metadata.uid === uid;
}

async function actOnVolume(
  action: VolumeAction,
  volume: PersistentVolume,
  { client, clock }: Context,
): Promise<void> {
  const { name, uid, resourceVersion } = volume.metadata;
  switch (action.do) {
    case 'setPhase': {
      const status = {
        ...volume.status,
        phase: action.phase,
        lastPhaseTransitionTime: timestamp(clock.now()),
      };
      await client.updateStatus(PersistentVolume, { ...volume, status });
      return;
    }
    case 'delete':
      // An administrator may have changed the reclaim policy or removed the claimRef since the decision.
      await client.delete(PersistentVolume, { name }, { preconditions: { uid, resourceVersion } });
      return;
    case 'confirm': {
      const body = { metadata: { resourceVersion, annotations: { [unconfirmedAnnotation]: null } } };
      await client.patch(PersistentVolume, { name }, { type: 'merge', body });
      return;
    }
    case 'drop':
      await client.update(PersistentVolume, withoutFinalizer(volume, action.finalizer));
  }
}
