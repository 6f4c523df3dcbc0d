/**
 * Disables shared storage by deleting the objects that enable-shared-storage.ts and the controller created.
 *
 * Invariant: nothing changes while a claim or a volume uses shared storage, and no file on a node is deleted.
 */
import {
  ClusterRole,
  ClusterRoleBinding,
  ConfigMap,
  Job,
  Lease,
  PersistentVolume,
  PersistentVolumeClaim,
  type Resource,
  Role,
  RoleBinding,
  Secret,
  ServiceAccount,
  StorageClass,
  Task,
  VolumeAttachment,
} from '../../api/kinds/resources.ts';
import {
  isSharedVolume,
  roleLabel,
  sharedProvisioner,
  sharedStorage,
  statusLease,
} from '../../api/kinds/storage/shared-storage.ts';
import { nodeOfVolume } from '../../api/kinds/storage/volume-names.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { type KubeObject, keyOf } from '../../api/meta/object-meta.ts';
import type { Client, ObjectKey } from '../../client/client.ts';
import { joinSecret } from '../../controllers/storage/shared-storage/jobs.ts';
import { roleName } from '../../controllers/storage/shared-storage/operator/permissions.ts';
import { secretOf } from '../../controllers/storage/shared-storage/operator/volume-objects.ts';
import { readSharedHealth } from '../../controllers/storage/shared-storage/spare-nodes.ts';
import { ignoringChanges } from '../../controllers/toolkit/ignoring-changes.ts';
import type { Clock } from '../../lib/clock.ts';
import { poll } from '../../lib/poll.ts';

export interface DisableOptions {
  clock: Clock;
  signal: AbortSignal;
  /** Called for each directory in which Ceph's files remain. */
  onDirectory: (directory: { node: string; path: string }) => void;
}

const { namespace } = sharedStorage;
const timeoutMs = 120_000;
const pauseMs = 1000;

/** Idempotent. Throws ApiError Conflict if shared storage is in use, and Timeout if Ceph does not stop. */
export async function disableSharedStorage(
  client: Client,
  { clock, signal, onDirectory }: DisableOptions,
): Promise<void> {
  const remove = <T extends KubeObject>(resource: Resource<T>, key: ObjectKey): Promise<unknown> =>
    ignoringChanges(() => client.delete(resource, key));
  const { items: allClasses } = await client.list(StorageClass);
  const classes = allClasses.flatMap(({ metadata, provisioner }) =>
    provisioner === sharedProvisioner ? [metadata.name] : [],
  );
  const isDown = !(await readSharedHealth(client, clock))?.status?.isAvailable;
  await requireUnused(client, classes, isDown);
  for (const name of classes) await remove(StorageClass, { name });
  // Check again, because the storage operator may have provisioned a volume before the classes were deleted.
  await requireUnused(client, [], isDown);
  if (isDown) await forgetDeletedVolumes(client);
  await remove(ClusterRoleBinding, { name: roleName });
  await remove(ClusterRole, { name: roleName });
  await remove(RoleBinding, { namespace, name: roleName });
  await remove(Role, { namespace, name: roleName });
  await remove(ConfigMap, sharedStorage);
  for (const key of [sharedStorage, joinSecret]) await remove(Secret, key);
  for (const key of [sharedStorage, statusLease]) await remove(Lease, key);
  await remove(ServiceAccount, sharedStorage);

  const labelSelector = roleLabel;
  // Delete the jobs repeatedly, because the controller recreates them until it sees that the ConfigMap is gone.
  const hasStopped = async (): Promise<boolean> => {
    const { items: jobs } = await client.list(Job, { namespace, labelSelector });
    for (const { metadata } of jobs) await remove(Job, metadata);
    const { items: tasks } = await client.list(Task, { namespace, labelSelector });
    return jobs.length + tasks.length === 0;
  };
  if (!(await poll(hasStopped, { clock, intervalMs: pauseMs, timeoutMs, signal })))
    throw new ApiError(
      'Timeout',
      `Ceph has not stopped yet; see 'gantry get tasks -n ${namespace} -l ${roleLabel}', and repeat this command`,
    );
  for (const store of (await client.list(PersistentVolume, { labelSelector })).items) {
    onDirectory({ node: nodeOfVolume(store) ?? '', path: store.spec.local?.path ?? '' });
    await remove(PersistentVolume, store.metadata);
  }
}

/** Returns whether a volume is already due for deletion, and only waits for the storage operator's cleanup. */
function awaitsDeletion({ metadata, spec, status }: PersistentVolume): boolean {
  const isReclaimed = status.phase === 'Released' && spec.persistentVolumeReclaimPolicy === 'Delete';
  return isReclaimed || metadata.deletionTimestamp !== undefined;
}

/** Removes the objects whose finalizers the operator cannot complete, because Ceph is down. */
async function forgetDeletedVolumes(client: Client): Promise<void> {
  const patch = { type: 'merge', body: { metadata: { finalizers: null } } } as const;
  const forget = async (resource: Resource<KubeObject>, key: ObjectKey): Promise<void> => {
    await ignoringChanges(() => client.delete(resource, key));
    await ignoringChanges(() => client.patch(resource, key, patch));
  };
  for (const { metadata, spec } of (await client.list(VolumeAttachment)).items)
    if (spec.attacher === sharedProvisioner) await forget(VolumeAttachment, metadata);
  for (const volume of (await client.list(PersistentVolume)).items) {
    if (!isSharedVolume(volume) || !awaitsDeletion(volume)) continue;
    await ignoringChanges(() => client.delete(Secret, secretOf(volume.metadata.name)));
    await forget(PersistentVolume, volume.metadata);
  }
}

async function requireUnused(client: Client, classes: readonly string[], isDown: boolean): Promise<void> {
  const volumes = (await client.list(PersistentVolume)).items.filter(isSharedVolume);
  const claims = (await client.list(PersistentVolumeClaim)).items.filter(({ spec }) =>
    spec.volumeName === undefined
      ? classes.includes(spec.storageClassName ?? '')
      : volumes.some(({ metadata }) => metadata.name === spec.volumeName),
  );
  const { items: attachments } = await client.list(VolumeAttachment);
  const users = [
    ...claims.map((claim) => `claim ${keyOf(claim)}`),
    ...volumes
      .filter(({ metadata }) => !claims.some(({ spec }) => spec.volumeName === metadata.name))
      .filter((volume) => !(isDown && awaitsDeletion(volume)))
      .map(({ metadata }) => `PersistentVolume ${metadata.name}`),
  ];
  if (users.length === 0 && !isDown && attachments.some(({ spec }) => spec.attacher === sharedProvisioner))
    throw new ApiError(
      'Conflict',
      "a deleted volume is still attached to a node; repeat this command once 'gantry get volumeattachments' no longer shows it",
    );
  if (users.length === 0) return;
  const lines = [...users.slice(0, 10), ...(users.length > 10 ? [`and ${users.length - 10} more`] : [])];
  throw new ApiError(
    'Conflict',
    `shared storage is in use; copy out the data that you need, and delete these first:\n  ${lines.join('\n  ')}`,
  );
}
