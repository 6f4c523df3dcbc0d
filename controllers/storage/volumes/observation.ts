/**
 * Marks a volume as unobserved while the component that checks its data is silent (R13). The mark is copied to the
 * volume's claim or snapshot, because tenants can read neither nodes nor volumes.
 *
 * Invariant: each mark follows from stored objects alone, and nothing is written while all observers run.
 */
import {
  Lease,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  type Resource,
  VolumeSnapshot,
  VolumeSnapshotContent,
} from '../../../api/kinds/resources.ts';
import { isSharedVolume, statusLease, statusLifeMs } from '../../../api/kinds/storage/shared-storage.ts';
import {
  unobservedAnnotation,
  unobservedHealth,
  unobservedText,
} from '../../../api/kinds/storage/unobserved-volume.ts';
import {
  claimKeysOfVolume,
  holdsSnapshot,
  isProvisioned,
  nodeOfVolume,
} from '../../../api/kinds/storage/volume-names.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import { type KubeObject, keyOf, timestamp } from '../../../api/meta/object-meta.ts';
import {
  type Caches,
  controller,
  type Predicate,
  type ReconcileContext,
} from '../../../client/controller.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';
import { snapshotKeyOf } from './snapshots/reconcile.ts';

const nodeIndex = 'observing-node';
/** A Lease that expires causes no event, so the controller polls its cache for shared volumes. */
const sharedPollMs = 10_000;

const readinessOf = ({ status }: Node) => conditionOf(status.conditions, 'Ready');

const whenReadinessChanges: Predicate<Node> = (change) =>
  change.type !== 'updated' || readinessOf(change.old)?.status !== readinessOf(change.object)?.status;

export const volumeObservationController = controller(PersistentVolume)
  .index(PersistentVolume, nodeIndex, (volume) => [nodeOfVolume(volume) ?? []].flat())
  .watches(
    Node,
    ({ metadata }, { cache }) => cache(PersistentVolume).by(nodeIndex, metadata.name).map(keyOf),
    whenReadinessChanges,
  )
  .reads(Lease)
  .options({ name: 'volume-observation' })
  .reconcile(async (volume, context) => {
    const isShared = isSharedVolume(volume);
    const mark = isShared ? operatorSilence(context) : nodeSilence(volume, context);
    await setMark(volume, { resource: PersistentVolume, mark }, context);
    return isShared ? { requeueAfterMs: sharedPollMs } : undefined;
  });

export const claimObservationController = controller(PersistentVolumeClaim)
  .watches(PersistentVolume, claimKeysOfVolume)
  .options({ name: 'claim-observation' })
  .reconcile((claim, context) =>
    setMark(
      claim,
      { resource: PersistentVolumeClaim, mark: markOfOwnVolume(claim, claim.spec.volumeName, context) },
      context,
    ),
  );

export const snapshotObservationController = controller(VolumeSnapshot)
  .watches(VolumeSnapshotContent, (content) => [snapshotKeyOf(content)])
  .watches(PersistentVolume, (volume, { cache }) => {
    const content =
      holdsSnapshot(volume) && cache(VolumeSnapshotContent).get(volume.spec.claimRef?.name ?? '');
    return content ? [snapshotKeyOf(content)] : [];
  })
  .options({ name: 'snapshot-observation' })
  .reconcile((snapshot, context) => {
    const content = context
      .cache(VolumeSnapshotContent)
      .get(snapshot.status?.boundVolumeSnapshotContentName ?? '');
    const isBound = content && content.spec.volumeSnapshotRef.uid === snapshot.metadata.uid;
    const mark = isBound ? markOfOwnVolume(content, content.status?.snapshotHandle, context) : undefined;
    return setMark(snapshot, { resource: VolumeSnapshot, mark }, context);
  });

function nodeSilence(volume: PersistentVolume, { cache, clock }: ReconcileContext): string | undefined {
  const name = nodeOfVolume(volume);
  if (name === undefined) return undefined;
  const node = cache(Node).get(name);
  const ready = node && readinessOf(node);
  const since = ready?.lastTransitionTime ?? unobservedHealth(volume)?.since ?? timestamp(clock.now());
  const holder = `node ${name}, which holds the data,`;
  if (ready?.status === 'Unknown')
    return unobservedText({ since, reason: 'NodeUnreachable', message: `${holder} is unreachable` });
  // The affinity of another volume may name a hostname label that differs from its node's name.
  return !node && isProvisioned(volume)
    ? unobservedText({ since, reason: 'NodeNotFound', message: `${holder} no longer exists` })
    : undefined;
}

function operatorSilence({ cache, clock }: ReconcileContext): string | undefined {
  const renewedMs = Date.parse(cache(Lease).get(statusLease)?.spec.renewTime ?? '');
  const message = 'shared storage has stopped reporting its state';
  return clock.now() - renewedMs >= statusLifeMs
    ? unobservedText({ since: timestamp(renewedMs), reason: 'NotReported', message })
    : undefined;
}

/** A claim can name any volume, so only a volume that names its holder in turn counts. */
function markOfOwnVolume(
  holder: KubeObject,
  name: string | undefined,
  { cache }: Caches,
): string | undefined {
  const volume = cache(PersistentVolume).get(name ?? '');
  return volume?.spec.claimRef?.uid === holder.metadata.uid
    ? volume?.metadata.annotations?.[unobservedAnnotation]
    : undefined;
}

async function setMark(
  { metadata }: KubeObject,
  { resource, mark }: { resource: Resource<KubeObject>; mark: string | undefined },
  { client }: ReconcileContext,
): Promise<undefined> {
  const { annotations, resourceVersion } = metadata;
  if (annotations?.[unobservedAnnotation] === mark) return;
  const body = { metadata: { resourceVersion, annotations: { [unobservedAnnotation]: mark ?? null } } };
  await ignoringChanges(() => client.patch(resource, metadata, { type: 'merge', body }));
}
