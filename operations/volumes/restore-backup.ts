/** Restores a claim from one of its backups, in place or into a new claim. */
import { hasEnded, onlyIfLostAnnotation } from '../../api/kinds/backups/backup-names.ts';
import { newClaimBytes } from '../../api/kinds/backups/claim-history.ts';
import {
  PersistentVolumeClaim,
  StorageClass,
  type VolumeBackup,
  VolumeRestore,
} from '../../api/kinds/resources.ts';
import {
  populatedCondition,
  populateNowAnnotation,
  progressReasons,
  waitsForConsumerReason,
} from '../../api/kinds/storage/data-source.ts';
import { isBuiltInProvisioner, selectedNodeAnnotation } from '../../api/kinds/storage/volume-names.ts';
import { ApiError, hasReason, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { formatBytes, wholeUnits } from '../../api/meta/quantity.ts';
import type { Client } from '../../client/client.ts';
import { untilEnded, type Waiting } from './backup-waits.ts';

export interface RestoreRequest extends Waiting {
  /** The claim that receives the data, in the backup's namespace. */
  claimName: string;
  node?: string | undefined;
  /** The size of the new volume. Defaults to that of the claim, or to what the backup's files need. */
  size?: string | undefined;
  /** The class of a new claim. */
  storageClass?: string | undefined;
  /** If true, the restore fails if the claim is no longer Lost. Defaults to whether the claim is Lost at the start. */
  onlyIfLost?: boolean | undefined;
}

/** Replaces the data of the claim, or creates the claim again if it was deleted. */
export async function restoreUnderOwnName(
  client: Client,
  backup: VolumeBackup,
  request: RestoreRequest,
): Promise<void> {
  const key = { namespace: backup.metadata.namespace, name: request.claimName };
  const claim = await client.get(PersistentVolumeClaim, key).catch(undefinedIfNotFound);
  if (claim && request.storageClass !== undefined)
    throw new ApiError(
      'BadRequest',
      `claim "${key.name}" exists and keeps its class, so --storage-class requires --as`,
    );
  const { storage = '0' } = claim?.spec.resources.requests ?? {};
  if (request.size !== undefined && wholeUnits(request.size) < wholeUnits(storage))
    throw new ApiError(
      'BadRequest',
      `claim "${key.name}" cannot shrink from ${storage} to ${request.size}; restore it into a new claim with --as`,
    );
  const { onlyIfLost = claim?.status.phase === 'Lost' } = request;
  await (claim ? restoreInPlace : restoreAsNew)(client, backup, { ...request, onlyIfLost });
}

/** Throws ApiError Conflict if the restore fails. */
async function restoreInPlace(client: Client, backup: VolumeBackup, request: RestoreRequest): Promise<void> {
  const { claimName, node: nodeName, size: storage } = request;
  const { namespace, name: backupName } = backup.metadata;
  const annotations = request.onlyIfLost ? { [onlyIfLostAnnotation]: 'true' } : undefined;
  const { metadata } = await client.create(VolumeRestore, {
    metadata: { generateName: `${claimName.slice(0, 200).replace(/[.-]+$/, '')}-`, namespace, annotations },
    spec: { claimName, backupName, nodeName, storage },
  });
  const awaited = { resource: VolumeRestore, key: metadata, isDone: hasEnded, condition: 'Complete' };
  const { status } = await untilEnded<VolumeRestore>(client, awaited, request);
  const { reason, message = '' } = conditionOf(status.conditions, 'Complete') ?? {};
  if (status.phase !== 'Completed')
    throw new ApiError('Conflict', `the restore of claim "${claimName}" failed (${reason}): ${message}`);
  // The message says what became of a Lost claim's former volume.
  if (request.onlyIfLost) request.onProgress?.(message);
}

/** Creates a claim like the one that was backed up. Throws ApiError Conflict if the first attempt to fill it fails. */
export async function restoreAsNew(
  client: Client,
  backup: VolumeBackup,
  request: RestoreRequest,
): Promise<void> {
  const { claimName: name, node, storageClass } = request;
  const { namespace, name: backupName } = backup.metadata;
  const { accessModes = ['ReadWriteOnce'], storageClassName, labels } = backup.status.claim ?? {};
  const storage = request.size ?? formatBytes(newClaimBytes(backup));
  if (!backup.status.claim)
    request.onProgress?.(
      `the backup does not record its claim's size and class; creating a claim of ${storage} in ${storageClass ?? 'the default class'}`,
    );
  await requireClass(client, storageClass ?? storageClassName);
  const annotations =
    node === undefined ? { [populateNowAnnotation]: 'true' } : { [selectedNodeAnnotation]: node };
  const { metadata } = await client.create(PersistentVolumeClaim, {
    // Copy the labels only if the claim has its original name, so that backup schedules do not select copies.
    metadata: { name, namespace, annotations, labels: name === backup.spec.claimName ? labels : undefined },
    spec: {
      accessModes,
      storageClassName: storageClass ?? storageClassName,
      resources: { requests: { storage } },
      dataSourceRef: { apiGroup: 'gantry.dev', kind: backup.kind, name: backupName },
    },
  });
  const problemOf = ({ status }: PersistentVolumeClaim): string | undefined => {
    const { reason = populatedCondition, message } = conditionOf(status.conditions, populatedCondition) ?? {};
    if (reason === waitsForConsumerReason) return `node ${node} does not exist or has no room`;
    return progressReasons.includes(reason) ? undefined : message;
  };
  const isDone = (claim: PersistentVolumeClaim): boolean =>
    claim.status.phase === 'Bound' || problemOf(claim) !== undefined;
  const awaited = { resource: PersistentVolumeClaim, key: metadata, isDone, condition: populatedCondition };
  const problem = problemOf(await untilEnded(client, awaited, request));
  if (problem === undefined) return;
  throw new ApiError(
    'Conflict',
    `claim "${name}" is not restored yet: ${problem}; delete the claim to give up`,
  );
}

/** Throws unless Gantry provisions the class, because the claim would wait forever. Tolerates an unreadable class. */
async function requireClass(client: Client, name: string | undefined): Promise<void> {
  if (name === undefined) return;
  const problem = await client.get(StorageClass, { name: name || '-' }).then(
    ({ provisioner }) => (isBuiltInProvisioner(provisioner) ? undefined : 'is not provisioned by Gantry'),
    (error: unknown) => (hasReason(error, 'NotFound') ? 'does not exist' : undefined),
  );
  if (problem !== undefined)
    throw new ApiError(
      'BadRequest',
      `StorageClass "${name}" ${problem}; choose another with --storage-class`,
    );
}
