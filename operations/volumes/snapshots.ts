/** Takes a snapshot of a claim, or clones a claim or a snapshot, and waits until the copy is complete. */
import { PersistentVolumeClaim, VolumeSnapshot } from '../../api/kinds/resources.ts';
import { populatedCondition, populateNowAnnotation } from '../../api/kinds/storage/data-source.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { compactTimestamp } from '../../api/meta/object-meta.ts';
import { wholeUnits } from '../../api/meta/quantity.ts';
import { waitForObject } from '../objects/object-wait.ts';
import type { WatchContext } from '../watch/streams.ts';

export interface CopyScope extends WatchContext {
  namespace: string;
}

export interface SnapshotRequest {
  claim: string;
  /** Defaults to the claim's name and the time. */
  name?: string | undefined;
  snapshotClass?: string | undefined;
}

export async function createSnapshot(
  { claim, name, snapshotClass }: SnapshotRequest,
  { client, clock, namespace }: CopyScope,
): Promise<VolumeSnapshot> {
  await boundClaim(claim, { client, namespace });
  return client.create(VolumeSnapshot, {
    metadata: {
      namespace,
      name: name ?? `${claim.slice(0, 230)}-${compactTimestamp(clock.now()).toLowerCase()}`,
    },
    spec: { source: { persistentVolumeClaimName: claim }, volumeSnapshotClassName: snapshotClass },
  });
}

/** Throws at the first error in the snapshot's status, although the controller keeps retrying. */
export async function untilSnapshotReady(
  name: string,
  { client, namespace, ...wait }: CopyScope,
): Promise<void> {
  const isReady = (snapshot: VolumeSnapshot | undefined): boolean => {
    if (!snapshot) throw new ApiError('NotFound', `VolumeSnapshot ${JSON.stringify(name)} was deleted`);
    const { error, readyToUse = false } = snapshot.status ?? {};
    if (error?.message) throw unfinished(`volumesnapshot/${name}`, error.message);
    return readyToUse;
  };
  const options = { ...wait, timeoutMs: Number.POSITIVE_INFINITY, waitingFor: `snapshot ${name}` };
  await waitForObject(client, { resource: VolumeSnapshot, key: { namespace, name } }, isReady, options);
}

export interface CloneRequest {
  source: { kind: 'PersistentVolumeClaim' | 'VolumeSnapshot'; name: string };
  name: string;
  /** Defaults to the class of the source's claim. */
  storageClass?: string | undefined;
}

export async function createClone(
  { source, name, storageClass }: CloneRequest,
  scope: CopyScope,
): Promise<PersistentVolumeClaim> {
  const { client, namespace } = scope;
  const isSnapshot = source.kind === 'VolumeSnapshot';
  const { like, storage } = isSnapshot
    ? await snapshotModel(source.name, scope)
    : claimModel(await boundClaim(source.name, scope));
  const { accessModes = ['ReadWriteOnce'], volumeMode = 'Filesystem' } = like?.spec ?? {};
  // A claim of a static volume has the class "", which would never provision the clone.
  const storageClassName = storageClass ?? (like?.spec.storageClassName || undefined);
  return client.create(PersistentVolumeClaim, {
    metadata: { namespace, name, annotations: { [populateNowAnnotation]: 'true' } },
    spec: {
      accessModes,
      volumeMode,
      resources: { requests: { storage } },
      ...(storageClassName === undefined ? {} : { storageClassName }),
      dataSource: isSnapshot ? { apiGroup: VolumeSnapshot.group, ...source } : source,
    },
  });
}

/** The claim that a clone takes its settings from, if it still exists, and the clone's size. */
interface Model {
  like: PersistentVolumeClaim | undefined;
  storage: string;
}

function claimModel(like: PersistentVolumeClaim): Model {
  const sizes = [
    like.spec.resources.requests['storage'] ?? '0',
    like.status.capacity?.['storage'] ?? '0',
  ] as const;
  return { like, storage: wholeUnits(sizes[0]) > wholeUnits(sizes[1]) ? sizes[0] : sizes[1] };
}

async function snapshotModel(name: string, { client, namespace }: CopyScope): Promise<Model> {
  const { spec, status } = await client.get(VolumeSnapshot, { namespace, name });
  if (!status?.readyToUse || status.restoreSize === undefined) {
    const cause = status?.error?.message ?? 'try again when it is complete';
    throw new ApiError('Conflict', `VolumeSnapshot ${JSON.stringify(name)} is not ready to use: ${cause}`);
  }
  const claim = spec.source.persistentVolumeClaimName;
  const like =
    claim === undefined
      ? undefined
      : await client.get(PersistentVolumeClaim, { namespace, name: claim }).catch((error: unknown) => {
          if (!hasReason(error, 'NotFound')) throw error;
          return undefined;
        });
  return { like, storage: status.restoreSize };
}

/**
 * Waits until a cloned claim has its data. Returns early for an external provisioner, which may wait for the first
 * consumer. Throws at the first problem, although the controller keeps retrying.
 */
export async function untilCloned(
  name: string,
  { client, namespace, ...wait }: CopyScope,
  onProgress: (text: string) => void,
): Promise<PersistentVolumeClaim> {
  const isOver = (claim: PersistentVolumeClaim | undefined): boolean => {
    if (!claim) throw new ApiError('NotFound', `PersistentVolumeClaim ${JSON.stringify(name)} was deleted`);
    const { status, reason, message = '' } = conditionOf(claim.status.conditions, populatedCondition) ?? {};
    if (status === 'False' && reason !== 'Copying' && reason !== 'Provisioning')
      throw unfinished(`pvc/${name}`, message);
    onProgress(message);
    return status === 'True' && claim.status.phase === 'Bound';
  };
  const target = { resource: PersistentVolumeClaim, key: { namespace, name } };
  const options = { ...wait, waitingFor: `claim ${name}` };
  const isAnswered = (claim: PersistentVolumeClaim | undefined): boolean =>
    isOver(claim) || !!claim?.status.conditions?.length;
  const first = await waitForObject(client, target, isAnswered, { ...options, timeoutMs: answerMs }).catch(
    (error: unknown) => {
      if (!hasReason(error, 'Timeout')) throw error;
      return client.get(PersistentVolumeClaim, target.key);
    },
  );
  if (!conditionOf(first?.status.conditions, populatedCondition)) return first!;
  return (await waitForObject(client, target, isOver, { ...options, timeoutMs: Number.POSITIVE_INFINITY }))!;
}

/** If Gantry's populate controller has not reported on a claim after this long, assume an external provisioner. */
const answerMs = 30_000;

async function boundClaim(
  name: string,
  { client, namespace }: Pick<CopyScope, 'client' | 'namespace'>,
): Promise<PersistentVolumeClaim> {
  const claim = await client.get(PersistentVolumeClaim, { namespace, name });
  if (claim.status.phase === 'Bound') return claim;
  throw new ApiError(
    'Conflict',
    `PersistentVolumeClaim ${JSON.stringify(name)} is ${claim.status.phase} and has no data to copy`,
  );
}

function unfinished(object: string, cause: string): ApiError {
  return new ApiError(
    'Conflict',
    `${object} is not complete: ${cause}. Gantry tries again unless you delete it`,
  );
}
