/**
 * The driver of local snapshots. It does for a VolumeSnapshotContent of gantry.dev/local what the csi-snapshotter
 * does for a CSI driver. The snapshot is a copy in a local PersistentVolume of its own, on its source's node, whose
 * claimRef names the content. Disk accounting, data safety and reclaiming therefore work as for any local volume.
 */

import { isDeepStrictEqual } from 'node:util';
import {
  Node,
  PersistentVolume,
  type PersistentVolumeClaim,
  Task,
  VolumeSnapshot,
  VolumeSnapshotContent,
} from '../../../../api/kinds/resources.ts';
import { beingDeletedAnnotation, contentFinalizer } from '../../../../api/kinds/snapshots/snapshot-names.ts';
import { isUnpopulated } from '../../../../api/kinds/storage/data-source.ts';
import { encryptedParameter, isEncryptedVolume } from '../../../../api/kinds/storage/encrypted-volume.ts';
import { bytesOf, localVolume } from '../../../../api/kinds/storage/local-volume.ts';
import {
  holdsSnapshot,
  isDataMissing,
  isUnconfirmed,
  localProvisioner,
  nodeOfVolume,
} from '../../../../api/kinds/storage/volume-names.ts';
import { sizeLimitAnnotation, sizeLimitParameter } from '../../../../api/kinds/storage/volume-size.ts';
import { undefinedIfNotFound } from '../../../../api/meta/api-error.ts';
import { dnsSubdomainError } from '../../../../api/meta/names.ts';
import { keyOf, splitKey, timestamp, withoutFinalizer } from '../../../../api/meta/object-meta.ts';
import {
  type Caches,
  controller,
  type ReconcileContext,
  type Result,
} from '../../../../client/controller.ts';
import { ignoringChanges } from '../../../toolkit/ignoring-changes.ts';
import { createUnpopulated, type FillState, filledVolumeOf, fillVolume } from '../populate/fill.ts';
import { isProblem, type SourceData, type SourceProblem } from '../populate/source.ts';
import { copyOf } from '../populate/volume-copy.ts';
import { contentNameOf } from './new-content.ts';
import { snapshotKeyOf } from './reconcile.ts';

const retryMs = 15_000;
const unfinishedBySource = 'source volume of an unfinished snapshot';

const contentOf = (volume: PersistentVolume | undefined): string[] =>
  volume && holdsSnapshot(volume) ? [volume.spec.claimRef?.name ?? ''] : [];

export const localSnapshotController = controller(VolumeSnapshotContent)
  .watches(VolumeSnapshot, (snapshot) => [contentNameOf(snapshot)])
  .index(VolumeSnapshotContent, unfinishedBySource, ({ spec, status }) =>
    status?.readyToUse || !spec.source.volumeHandle ? [] : [spec.source.volumeHandle],
  )
  .watches(PersistentVolume, (volume, { cache }) => [
    ...contentOf(volume),
    ...cache(VolumeSnapshotContent).by(unfinishedBySource, volume.metadata.name).map(keyOf),
  ])
  .watches(Task, (task, { cache }) => contentOf(cache(PersistentVolume).get(filledVolumeOf(task) ?? '')))
  .watches(
    Node,
    (_node, { cache }) => cache(VolumeSnapshotContent).list().map(keyOf),
    ({ type }) => type !== 'updated',
  )
  .options({ name: 'volume-snapshot-contents' })
  .reconcile(async (content, context) => {
    let result: Result | undefined;
    if (content.spec.driver === localProvisioner)
      await ignoringChanges(async () => {
        result = await reconcileContent(content, context);
      });
    return result;
  });

function volumeNameOf({ metadata, spec, status }: VolumeSnapshotContent): string {
  return spec.source.snapshotHandle ?? status?.snapshotHandle ?? `snapshot-${metadata.uid}`;
}

async function reconcileContent(
  content: VolumeSnapshotContent,
  context: ReconcileContext,
): Promise<Result | undefined> {
  const { cache, client } = context;
  const { metadata, spec } = content;
  const name = volumeNameOf(content);
  const stored =
    cache(PersistentVolume).get(name) ??
    (dnsSubdomainError(name)
      ? undefined
      : await client.get(PersistentVolume, { name }).catch(undefinedIfNotFound));
  const volume = stored?.spec.claimRef?.uid === metadata.uid ? stored : undefined;
  const snapshot = await boundSnapshot(content, context);
  if (
    metadata.deletionTimestamp !== undefined &&
    (!snapshot || metadata.annotations?.[beingDeletedAnnotation])
  )
    return release(content, volume, context);
  // Delete a content whose snapshot is gone, so that it cannot evade the quota. Tenants can remove the finalizers.
  if (!snapshot && spec.volumeSnapshotRef.uid && spec.deletionPolicy === 'Delete') {
    await client.delete(
      VolumeSnapshotContent,
      { name: metadata.name },
      { preconditions: { resourceVersion: metadata.resourceVersion ?? '' } },
    );
    return undefined;
  }
  if (volume && !isUnpopulated(volume))
    return report(content, { volume, state: lossOf(volume, context) }, context);
  if (volume)
    return report(content, { state: await fillVolume(volume, sourceOf(content, context), context) }, context);
  if (stored && holdsSnapshot(stored) && stored.status.phase === 'Released' && spec.source.snapshotHandle) {
    await client.update(PersistentVolume, {
      ...stored,
      spec: { ...stored.spec, claimRef: referenceTo(content) },
    });
    return undefined;
  }
  const problem =
    (spec.source.snapshotHandle ?? content.status?.snapshotHandle)
      ? `PersistentVolume ${name} does not exist, or is not a retained snapshot`
      : await createVolume(content, snapshot, context);
  return problem === undefined ? undefined : report(content, { state: failure(problem) }, context);
}

const failure = (message: string): FillState => ({
  reason: 'Failed',
  message,
  isWarning: true,
  requeueAfterMs: retryMs,
});

/** Falls back to a live read, so that a stale cache cannot cause the data to be deleted. */
async function boundSnapshot(
  content: VolumeSnapshotContent,
  { cache, client }: ReconcileContext,
): Promise<VolumeSnapshot | undefined> {
  const { uid } = content.spec.volumeSnapshotRef;
  if (!uid) return undefined;
  const key = snapshotKeyOf(content);
  const cached = cache(VolumeSnapshot).get(key);
  const snapshot =
    cached?.metadata.uid === uid
      ? cached
      : await client.get(VolumeSnapshot, splitKey(key)).catch(undefinedIfNotFound);
  return snapshot?.metadata.uid === uid ? snapshot : undefined;
}

/** Hands the volume over to the volume controller, which deletes or retains it once the content is gone. */
async function release(
  content: VolumeSnapshotContent,
  volume: PersistentVolume | undefined,
  { client }: ReconcileContext,
): Promise<undefined> {
  if (!content.metadata.finalizers?.includes(contentFinalizer)) return;
  if (volume) {
    const persistentVolumeReclaimPolicy = isUnpopulated(volume) ? 'Delete' : content.spec.deletionPolicy;
    await client.update(PersistentVolume, {
      ...volume,
      spec: { ...volume.spec, persistentVolumeReclaimPolicy },
    });
  }
  await client.update(VolumeSnapshotContent, withoutFinalizer(content, contentFinalizer));
}

function sourceOf({ spec }: VolumeSnapshotContent, { cache }: Caches): SourceData | SourceProblem {
  const { volumeHandle: name = '' } = spec.source;
  const volume = cache(PersistentVolume).get(name);
  // Between two attempts, the volume may have been given to a claim of another namespace.
  if (
    !volume ||
    volume.metadata.deletionTimestamp ||
    volume.spec.claimRef?.namespace !== spec.volumeSnapshotRef.namespace
  )
    return {
      reason: 'SourceNotFound',
      message: `the claim's volume ${name} was deleted or replaced; take a new snapshot`,
    };
  if (isDataMissing(volume))
    return {
      reason: 'SourceNotReady',
      message: `the data of the claim's volume ${name} is missing from node ${nodeOfVolume(volume)}`,
    };
  return {
    bytes: bytesOf(volume),
    node: nodeOfVolume(volume),
    isEncrypted: isEncryptedVolume(volume),
    work: () => copyOf(name, { pointInTime: true }),
  };
}

/** Creates the snapshot's volume, with the size that was charged to the quota. Returns why it cannot, if so. */
async function createVolume(
  content: VolumeSnapshotContent,
  snapshot: VolumeSnapshot | undefined,
  context: ReconcileContext,
): Promise<string | undefined> {
  const source = sourceOf(content, context);
  if (isProblem(source)) return source.message;
  const storage = snapshot?.status?.quotaUsage?.['requests.storage'];
  if (storage === undefined) return 'no VolumeSnapshot has requested this content';
  const { node = '' } = source;
  const directory = context.cache(Node).get(node)?.status.volumeDirectory;
  if (directory === undefined) return `node ${node} has no directory for persistent volumes`;
  const request: PersistentVolumeClaim['spec'] = {
    accessModes: ['ReadWriteOnce'],
    resources: { requests: { storage } },
    volumeMode: 'Filesystem',
  };
  // The copy needs a size limit too, because files that share blocks in the source take separate space in the copy.
  const { annotations } =
    context.cache(PersistentVolume).get(content.spec.source.volumeHandle ?? '')?.metadata ?? {};
  const parameters = {
    [sizeLimitParameter]: annotations?.[sizeLimitAnnotation] ?? 'hard',
    [encryptedParameter]: String(source.isEncrypted),
  };
  const volume = localVolume(
    { metadata: content.metadata, spec: request },
    { reclaimPolicy: content.spec.deletionPolicy, parameters },
    { node, directory, name: volumeNameOf(content) },
  );
  return createUnpopulated({ ...volume, spec: { ...volume.spec, claimRef: referenceTo(content) } }, context);
}

function referenceTo({ apiVersion, kind, metadata: { name, uid = '' } }: VolumeSnapshotContent) {
  return { apiVersion, kind, name, uid };
}

function lossOf(volume: PersistentVolume, { cache }: Caches): FillState | undefined {
  const node = nodeOfVolume(volume) ?? '';
  if (!cache(Node).get(node)) return failure(`the snapshot was on node ${node}, which no longer exists`);
  if (isUnconfirmed(volume))
    return { reason: 'Unconfirmed', message: `node ${node} has not confirmed the restored snapshot` };
  return isDataMissing(volume) ? failure(`the snapshot's data is missing from node ${node}`) : undefined;
}

/** Writes the content's status. Pass `volume` once the copy is complete, and `state` while it is not usable. */
async function report(
  content: VolumeSnapshotContent,
  { volume, state }: { volume?: PersistentVolume; state: FillState | undefined },
  { client, clock }: ReconcileContext,
): Promise<Result | undefined> {
  const { error: before, ...kept } = content.status ?? {};
  const error =
    before?.message === state?.message
      ? before
      : { message: state?.message ?? '', time: timestamp(clock.now()) };
  const status = {
    ...(volume
      ? {
          snapshotHandle: volume.metadata.name,
          restoreSize: bytesOf(volume),
          creationTime: clock.now() * 1e6,
        }
      : {}),
    ...kept,
    readyToUse: state === undefined,
    ...(state?.isWarning && error ? { error } : {}),
  };
  if (!isDeepStrictEqual(status, content.status))
    await client.updateStatus(VolumeSnapshotContent, { ...content, status });
  return state?.requeueAfterMs === undefined ? undefined : { requeueAfterMs: state.requeueAfterMs };
}
