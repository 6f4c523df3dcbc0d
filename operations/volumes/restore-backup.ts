/** Restores a claim from one of its backups, in place or into a new claim. */
import { backupTimeMs, hasEnded, isRestorable, newestFirst } from '../../api/kinds/backups/backup-names.ts';
import { PersistentVolumeClaim, VolumeBackup, VolumeRestore } from '../../api/kinds/resources.ts';
import {
  populatedCondition,
  populateNowAnnotation,
  progressReasons,
  waitsForConsumerReason,
} from '../../api/kinds/storage/data-source.ts';
import { selectedNodeAnnotation } from '../../api/kinds/storage/volume-names.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import type { Client, ObjectKey } from '../../client/client.ts';
import { found } from '../../controllers/found.ts';
import { untilEnded, type Waiting } from './backup-waits.ts';

/** Returns the newest completed backup that started at or before `atMs`. Throws ApiError NotFound. */
export async function backupAt(client: Client, claim: ObjectKey, atMs = Infinity): Promise<VolumeBackup> {
  const { namespace, name } = claim;
  const { items } = await client.list(VolumeBackup, { namespace });
  const backups = newestFirst(
    items.filter((backup) => backup.spec.claimName === name && isRestorable(backup)),
  );
  const backup = backups.find((one) => backupTimeMs(one) <= atMs);
  if (backup) return backup;
  const oldest = backups.at(-1);
  const which = `claim "${name}" in namespace "${namespace}"`;
  throw new ApiError(
    'NotFound',
    oldest
      ? `${which} has no backup from ${timestamp(atMs)} or earlier; the oldest is from ${oldest.status.startTime}`
      : `${which} has no completed backup`,
  );
}

export interface RestoreRequest extends Waiting {
  /** The claim that receives the data, in the backup's namespace. */
  claimName: string;
  node?: string | undefined;
}

/** Replaces the data of the claim, or creates the claim again if it was deleted. */
export async function restoreUnderOwnName(
  client: Client,
  backup: VolumeBackup,
  request: RestoreRequest,
): Promise<void> {
  const key = { namespace: backup.metadata.namespace, name: request.claimName };
  const claim = await found(() => client.get(PersistentVolumeClaim, key));
  await (claim ? restoreInPlace : restoreAsNew)(client, backup, request);
}

/** Throws ApiError Conflict if the restore fails. */
async function restoreInPlace(client: Client, backup: VolumeBackup, request: RestoreRequest): Promise<void> {
  const { claimName, node: nodeName } = request;
  const { namespace, name: backupName } = backup.metadata;
  const { metadata } = await client.create(VolumeRestore, {
    metadata: { generateName: `${claimName.slice(0, 200).replace(/[.-]+$/, '')}-`, namespace },
    spec: { claimName, backupName, nodeName },
  });
  const awaited = { resource: VolumeRestore, key: metadata, isDone: hasEnded, condition: 'Complete' };
  const { status } = await untilEnded<VolumeRestore>(client, awaited, request);
  if (status.phase === 'Completed') return;
  const { reason, message } = conditionOf(status.conditions, 'Complete') ?? {};
  throw new ApiError('Conflict', `the restore of claim "${claimName}" failed (${reason}): ${message}`);
}

/** Creates a claim like the one that was backed up. Throws ApiError Conflict if the first attempt to fill it fails. */
export async function restoreAsNew(
  client: Client,
  backup: VolumeBackup,
  request: RestoreRequest & { storageClass?: string | undefined },
): Promise<void> {
  const { claimName: name, node, storageClass } = request;
  const { namespace, name: backupName } = backup.metadata;
  const { storage = '0', accessModes, storageClassName } = backup.status.claim ?? {};
  const annotations =
    node === undefined ? { [populateNowAnnotation]: 'true' } : { [selectedNodeAnnotation]: node };
  const { metadata } = await client.create(PersistentVolumeClaim, {
    metadata: { name, namespace, annotations },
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
