/**
 * Replaces the volume of a bound claim, for a move or a restore in place. A controller takes these steps:
 *
 *   1. Create `replacementVolume()` and fill it with data tasks. No claim can bind to it.
 *   2. Call `holdClaim()`. The API server then binds no more tasks that use the claim.
 *   3. Wait until the claim's tasks have terminated.
 *   4. Call `switchClaims()`, which also ends the hold. The old volume follows its reclaim policy, unless the
 *      claim was Lost.
 *
 * To give up, call `releaseClaim()` and delete the replacement, which deletes its data.
 *
 * Invariant: a claim is switched only while it is held and no task has it mounted.
 */
import { systemNamespace } from '../../../api/kinds/names.ts';
import {
  PersistentVolume,
  PersistentVolumeClaim,
  type StorageClass,
  Task,
} from '../../../api/kinds/resources.ts';
import { heldByAnnotation, holderOf } from '../../../api/kinds/storage/claim-hold.ts';
import { localVolume } from '../../../api/kinds/storage/local-volume.ts';
import { isDataMissing, replacedWhileLostAnnotation } from '../../../api/kinds/storage/volume-names.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { claimKeysOf } from '../../../api/kinds/tasks/task-references.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import type { Client, Write } from '../../../client/client.ts';

export interface ReplacementPlace {
  /** The name of the new PersistentVolume. Derive it from the operation's UID. */
  name: string;
  node: string;
  /** The node's `status.volumeDirectory`. */
  directory: string;
  /** The claim's StorageClass, whose parameters apply to the new volume. */
  storageClass?: Pick<StorageClass, 'parameters'> | undefined;
}

/** Returns a new local volume of the claim's size. Creating it fails with Conflict if the node has no room. */
export function replacementVolume(
  claim: PersistentVolumeClaim,
  { name, node, directory, storageClass }: ReplacementPlace,
): PersistentVolume {
  const volume = localVolume(claim, { ...storageClass, reclaimPolicy: 'Delete' }, { node, directory, name });
  return {
    ...volume,
    spec: {
      ...volume.spec,
      // Reserve the volume for a claim that does not exist, and that no tenant can create.
      claimRef: { namespace: systemNamespace, name },
    },
  };
}

/** Reports whether the volume comes from `replacementVolume()`, and no claim has been switched to it. */
export function isReplacement({ metadata, spec: { claimRef } }: PersistentVolume): boolean {
  return (
    claimRef?.uid === undefined && claimRef?.namespace === systemNamespace && claimRef.name === metadata.name
  );
}

/** Reports whether the claim was switched from this volume to another. */
export function isReplaced({ spec }: PersistentVolume, claim: PersistentVolumeClaim): boolean {
  return spec.claimRef?.uid === replacedUid(claim);
}

const replacedUid = ({ metadata }: PersistentVolumeClaim): string => `${metadata.uid}-replaced`;

/**
 * Holds the claim for `holder`, such as `VolumeMove/data`, which names an object in the claim's namespace.
 * Throws ApiError Conflict if the claim has changed or has another holder.
 */
export async function holdClaim(client: Client, claim: PersistentVolumeClaim, holder: string): Promise<void> {
  const current = holderOf(claim);
  if (current === undefined) await client.transact([holdWrite(claim, holder)]);
  else if (current !== holder)
    throw new ApiError('Conflict', `claim ${claim.metadata.name} is held by ${current}`);
}

/** Ends the hold, if `holder` has it. Throws ApiError Conflict if the claim has changed. */
export async function releaseClaim(
  client: Client,
  claim: PersistentVolumeClaim,
  holder: string,
): Promise<void> {
  if (holderOf(claim) === holder) await client.transact([holdWrite(claim, null)]);
}

/** Returns the tasks that have the claim mounted, or are about to mount it. */
export function tasksThatMount(claim: PersistentVolumeClaim, tasks: readonly Task[]): Task[] {
  return tasks.filter(
    (task) =>
      task.spec.nodeName !== undefined &&
      !isTerminal(task.status.phase) &&
      claimKeysOf(task).includes(keyOf(claim)),
  );
}

export interface ClaimSwitch {
  claim: PersistentVolumeClaim;
  /** The claim's volume. Undefined if that PersistentVolume no longer exists. */
  from: PersistentVolume | undefined;
  to: PersistentVolume;
}

/**
 * Binds each claim to its new volume and ends its hold, in one transaction. `also` joins that transaction, so
 * that the caller can record the switch in its own status. Throws ApiError Conflict, and changes nothing, if a
 * claim is not held by `holder`, a task has it mounted, or one of the objects has changed.
 */
export async function switchClaims(
  client: Client,
  switches: readonly ClaimSwitch[],
  { holder, also = [] }: { holder: string; also?: readonly Write[] },
): Promise<void> {
  for (const { claim, from, to } of switches) {
    const { name, namespace } = claim.metadata;
    if (holderOf(claim) !== holder) throw new ApiError('Conflict', `claim ${name} is not held by ${holder}`);
    if (from && from.metadata.name !== claim.spec.volumeName)
      throw new ApiError('Conflict', `claim ${name} is not bound to volume ${from.metadata.name}`);
    if (to.metadata.deletionTimestamp !== undefined)
      throw new ApiError('Conflict', `volume ${to.metadata.name} is being deleted`);
    // No task can start to use the claim after this list: none is bound while the claim is held, and the
    // transaction fails if the claim has changed.
    const [task] = tasksThatMount(claim, (await client.list(Task, { namespace })).items);
    if (task) throw new ApiError('Conflict', `task ${task.metadata.name} still uses claim ${name}`);
  }
  await client.transact([...switches.flatMap(switchWrites), ...also]);
}

/**
 * Reports whether a switch keeps the old volume's data despite the reclaim policy Delete. The data of a Lost claim
 * may be only unreachable for now, and newer than the data in the replacement.
 */
export function retainsOldVolume({ claim, from }: ClaimSwitch): boolean {
  return (
    from?.spec.persistentVolumeReclaimPolicy === 'Delete' &&
    (claim.status.phase === 'Lost' || isDataMissing(from))
  );
}

function switchWrites(change: ClaimSwitch): Write[] {
  const { claim, from, to } = change;
  const { apiVersion, kind } = claim;
  const { namespace, name, uid } = claim.metadata;
  const claimRef = { apiVersion, kind, namespace, name, uid };
  const { persistentVolumeReclaimPolicy } = (from ?? to).spec;
  const writes = [
    holdWrite(claim, null, { volumeName: to.metadata.name }),
    volumeWrite(to, { claimRef, persistentVolumeReclaimPolicy }),
  ];
  if (!from) return writes;
  // With a UID that no claim has, the old volume is Released, and no claim can bind to it.
  const released = { claimRef: { ...claimRef, uid: replacedUid(claim) } };
  if (!retainsOldVolume(change)) return [...writes, volumeWrite(from, released)];
  const retained = { ...released, persistentVolumeReclaimPolicy: 'Retain' };
  return [...writes, volumeWrite(from, retained, { [replacedWhileLostAnnotation]: 'true' })];
}

/** Returns the write that sets the claim's holder, or removes it. It fails if the claim has changed. */
export function holdWrite(
  { metadata }: PersistentVolumeClaim,
  holder: string | null,
  spec: object = {},
): Write {
  const { namespace, name, resourceVersion } = metadata;
  const body = { metadata: { resourceVersion, annotations: { [heldByAnnotation]: holder } }, spec };
  const patch = { type: 'merge', body } as const;
  return { verb: 'patch', resource: PersistentVolumeClaim, key: { namespace, name }, patch };
}

function volumeWrite(
  { metadata: { name, resourceVersion } }: PersistentVolume,
  spec: object,
  annotations?: Record<string, string>,
): Write {
  const metadata = { resourceVersion, ...(annotations && { annotations }) };
  const patch = { type: 'merge', body: { metadata, spec } } as const;
  return { verb: 'patch', resource: PersistentVolume, key: { name }, patch };
}
