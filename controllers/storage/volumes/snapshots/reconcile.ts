/** The VolumeSnapshot controller, which carries out the steps of decide.ts, and the controller that releases claims. */
import {
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  VolumeSnapshot,
  VolumeSnapshotClass,
  VolumeSnapshotContent,
} from '../../../../api/kinds/resources.ts';
import { claimSourceFinalizer } from '../../../../api/kinds/snapshots/snapshot-names.ts';
import { dataSourceOf, populatedCondition } from '../../../../api/kinds/storage/data-source.ts';
import { hasReason, undefinedIfNotFound } from '../../../../api/meta/api-error.ts';
import { conditionOf } from '../../../../api/meta/conditions.ts';
import { keyOf, timestamp, withoutFinalizer } from '../../../../api/meta/object-meta.ts';
import {
  type Caches,
  controller,
  type ReconcileContext,
  type Result,
} from '../../../../client/controller.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { ignoringChanges, isApiRejection } from '../../../toolkit/ignoring-changes.ts';
import { readableVolumeOf } from '../populate/claim-source.ts';
import { decideSnapshot, type SnapshotFacts, type SnapshotStatus, type SnapshotStep } from './decide.ts';
import { contentNameOf } from './new-content.ts';

/** Some causes of an error, such as a full quota, end without an event that this controller watches. */
const retryMs = 15_000;

const isUnfinished = ({ metadata, status }: VolumeSnapshot): boolean =>
  !status?.readyToUse || metadata.deletionTimestamp !== undefined;

export const snapshotKeyOf = ({ spec: { volumeSnapshotRef } }: VolumeSnapshotContent): string =>
  `${volumeSnapshotRef.namespace}/${volumeSnapshotRef.name}`;

const claimKeyOf = ({ metadata, spec }: VolumeSnapshot): string =>
  `${metadata.namespace}/${spec.source.persistentVolumeClaimName ?? ''}`;

export const snapshotController = controller(VolumeSnapshot)
  .watches(VolumeSnapshotContent, (content) => [snapshotKeyOf(content)])
  .watches(VolumeSnapshotClass, (_class, { cache }) =>
    cache(VolumeSnapshot).list().filter(isUnfinished).map(keyOf),
  )
  .watches(PersistentVolumeClaim, ({ metadata }, { cache }) =>
    cache(VolumeSnapshot).list(metadata.namespace).filter(isUnfinished).map(keyOf),
  )
  .reads(PersistentVolume)
  .reads(Node)
  // Concurrency is 1, because the API server's quota check of a snapshot's status is not atomic with the write.
  .options({ name: 'volume-snapshots', concurrency: 1 })
  .reconcile(reconcileSnapshot);

async function reconcileSnapshot(
  snapshot: VolumeSnapshot,
  context: ReconcileContext,
): Promise<Result | undefined> {
  const { cache, client } = context;
  const name = contentNameOf(snapshot);
  const step = decideSnapshot(snapshot, {
    content:
      cache(VolumeSnapshotContent).get(name) ??
      (await client.get(VolumeSnapshotContent, { name }).catch(undefinedIfNotFound)),
    source: sourceOf(snapshot, context),
    classes: cache(VolumeSnapshotClass).list(),
    nodes: cache(Node).list(),
    isInUse: cache(PersistentVolumeClaim)
      .list(snapshot.metadata.namespace)
      .some((claim) => isFilledFrom(claim, snapshot)),
  });
  if (!step) return undefined;
  try {
    await ignoringChanges(() => act(step, snapshot, context));
    if (step.do !== 'fail') return undefined;
  } catch (error) {
    if (hasReason(error, 'AlreadyExists')) return undefined;
    if (!isApiRejection(error)) throw error;
    await ignoringChanges(() => act({ do: 'fail', message: messageOf(error) }, snapshot, context));
  }
  return { requeueAfterMs: retryMs };
}

function sourceOf(snapshot: VolumeSnapshot, caches: Caches): SnapshotFacts['source'] {
  const claim = caches.cache(PersistentVolumeClaim).get(claimKeyOf(snapshot));
  if (!claim)
    return `PersistentVolumeClaim ${JSON.stringify(snapshot.spec.source.persistentVolumeClaimName)} not found`;
  const volume = readableVolumeOf(claim, caches);
  return 'reason' in volume ? volume.message : { claim, volume };
}

function isFilledFrom(claim: PersistentVolumeClaim, { metadata }: VolumeSnapshot): boolean {
  const { kind, name } = dataSourceOf(claim) ?? {};
  // Only Gantry's provisioners report progress. Assume that any other is copying for as long as the claim is Pending.
  const { reason = 'Copying' } = conditionOf(claim.status.conditions, populatedCondition) ?? {};
  return (
    kind === VolumeSnapshot.kind &&
    name === metadata.name &&
    claim.status.phase === 'Pending' &&
    reason === 'Copying'
  );
}

async function act(
  step: SnapshotStep,
  snapshot: VolumeSnapshot,
  context: ReconcileContext,
): Promise<unknown> {
  const { client, clock } = context;
  switch (step.do) {
    case 'updateSnapshot':
      return client.update(VolumeSnapshot, step.snapshot);
    case 'setStatus':
      return setStatus(snapshot, step.status, context);
    case 'fail': {
      if (snapshot.status?.error?.message === step.message) return;
      const error = { message: step.message, time: timestamp(clock.now()) };
      return setStatus(snapshot, { ...snapshot.status, readyToUse: false, error }, context);
    }
    case 'updateClaim':
      return client.update(PersistentVolumeClaim, step.claim);
    case 'createContent':
      return client.create(VolumeSnapshotContent, step.content);
    case 'updateContent':
      return client.update(VolumeSnapshotContent, step.content);
    case 'deleteContent': {
      const { name, resourceVersion = '' } = step.content.metadata;
      return client.delete(VolumeSnapshotContent, { name }, { preconditions: { resourceVersion } });
    }
  }
}

async function setStatus(
  snapshot: VolumeSnapshot,
  status: SnapshotStatus,
  { client, events }: ReconcileContext,
): Promise<void> {
  await client.updateStatus(VolumeSnapshot, { ...snapshot, status });
  const { message } = status.error ?? {};
  if (message !== undefined && message !== snapshot.status?.error?.message)
    events.record(snapshot, { type: 'Warning', reason: 'SnapshotCreationFailed', message });
  if (status.readyToUse && !snapshot.status?.readyToUse)
    events.record(snapshot, {
      type: 'Normal',
      reason: 'SnapshotReady',
      message: 'the snapshot is ready to use',
    });
}

/** Lets a claim be deleted again once no snapshot of it is being taken. */
export const snapshotSourceController = controller(PersistentVolumeClaim)
  .watches(VolumeSnapshot, (snapshot) => [claimKeyOf(snapshot)])
  .options({ name: 'volume-snapshot-sources' })
  .reconcile(async (claim, { cache, client }) => {
    if (!claim.metadata.finalizers?.includes(claimSourceFinalizer)) return;
    const isTaking = (snapshot: VolumeSnapshot): boolean =>
      claimKeyOf(snapshot) === keyOf(claim) && !snapshot.status?.readyToUse;
    // No snapshot of a lost claim can complete, and deleting the claim is how its workload gets a new one.
    const isGivenUp = claim.status.phase === 'Lost' && claim.metadata.deletionTimestamp !== undefined;
    if (!isGivenUp && cache(VolumeSnapshot).list(claim.metadata.namespace).some(isTaking)) return;
    await ignoringChanges(() =>
      client.update(PersistentVolumeClaim, withoutFinalizer(claim, claimSourceFinalizer)),
    );
  });
