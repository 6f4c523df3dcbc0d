/** Chooses the backup from which a claim is restored. */
import {
  backupTimeMs,
  isRestorable,
  isUnconfirmed,
  newestFirst,
} from '../../api/kinds/backups/backup-names.ts';
import { isOfClaim, lastBeforeShrinking } from '../../api/kinds/backups/claim-history.ts';
import { PersistentVolumeClaim, VolumeBackup } from '../../api/kinds/resources.ts';
import { ApiError, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import { formatMebibytes } from '../../api/meta/quantity.ts';
import type { Client, ObjectKey } from '../../client/client.ts';
import { untilConfirmed, type Waiting } from './backup-waits.ts';

/**
 * Returns the newest completed backup that started at or before `atMs`. With `waiting`, first waits for backups
 * that are being confirmed, and warns if an older backup may be the better choice. Throws ApiError NotFound if
 * there is none, and Conflict if the user must choose.
 */
export async function backupAt(
  client: Client,
  key: ObjectKey,
  atMs = Infinity,
  waiting?: Waiting,
): Promise<VolumeBackup> {
  const { namespace, name } = key;
  const { items } = await client.list(VolumeBackup, { namespace });
  const all: VolumeBackup[] = [];
  for (const one of items.filter(({ spec }) => spec.claimName === name)) {
    const settled = waiting && isUnconfirmed(one) ? await untilConfirmed(client, one, waiting) : one;
    if (settled) all.push(settled);
  }
  const backups = newestFirst(all.filter((one) => isRestorable(one) || isUnconfirmed(one)));
  const [backup, ...older] = backups.filter((one) => backupTimeMs(one) <= atMs);
  const which = `claim "${name}" in namespace "${namespace}"`;
  if (!backup) {
    const oldest = backups.at(-1);
    throw new ApiError(
      'NotFound',
      oldest
        ? `${which} has no backup from ${timestamp(atMs)} or earlier; the oldest is from ${oldest.status.startTime}`
        : `${which} has no completed backup; an administrator can look for backups in the target with 'gantry volume backup-target --list -n ${namespace}'`,
    );
  }
  requireRestorable(backup);
  const claim = await client.get(PersistentVolumeClaim, key).catch(undefinedIfNotFound);
  const doubt = doubtAbout(backup, older.filter(isRestorable), claim);
  if (doubt?.isSerious)
    throw new ApiError('Conflict', `${which} ${doubt.message}; choose one with --backup NAME`);
  if (doubt) waiting?.onProgress?.(`warning: the claim ${doubt.message}; --backup NAME chooses another`);
  else if (claim && !isOfClaim(backup, claim))
    waiting?.onProgress?.('the claim was created again after this backup');
  return backup;
}

/** Returns the backup of this name. Throws ApiError if it is of another claim, or cannot be restored. */
export async function backupNamed(
  client: Client,
  { claim, name }: { claim: ObjectKey; name: string },
  waiting: Waiting,
): Promise<VolumeBackup> {
  const backup = await client.get(VolumeBackup, { namespace: claim.namespace, name });
  if (backup.spec.claimName !== claim.name)
    throw new ApiError(
      'BadRequest',
      `backup ${name} is of claim "${backup.spec.claimName}", not of "${claim.name}"`,
    );
  return requireRestorable(
    (await untilConfirmed(client, backup, waiting)) ?? (await client.get(VolumeBackup, backup.metadata)),
  );
}

function requireRestorable(backup: VolumeBackup): VolumeBackup {
  if (isRestorable(backup)) return backup;
  const { metadata, status } = backup;
  const { message = 'it has not started' } = conditionOf(status.conditions, 'Ready') ?? {};
  const state = metadata.deletionTimestamp ? 'being deleted' : `${status.phase}: ${message}`;
  throw new ApiError('Conflict', `backup ${metadata.name} is ${state}`);
}

/** Returns why an older backup may be the one that the user wants, if so. `older` is ordered newest first. */
function doubtAbout(
  backup: VolumeBackup,
  older: readonly VolumeBackup[],
  claim: PersistentVolumeClaim | undefined,
): { message: string; isSerious: boolean } | undefined {
  const sizeOf = ({ status }: VolumeBackup): number => status.sizeBytes ?? 0;
  const shown = (one: VolumeBackup): string =>
    `${one.metadata.name} (${one.status.startTime}, ${formatMebibytes(sizeOf(one))})`;
  const { uid, startedEmpty = true } = backup.status.claim ?? {};
  const isOfEarlierClaim = (one: VolumeBackup): boolean =>
    uid !== undefined && one.status.claim?.uid !== undefined
      ? uid !== one.status.claim.uid
      : claim !== undefined && isOfClaim(backup, claim) && !isOfClaim(one, claim);
  const former = startedEmpty ? older.filter(isOfEarlierClaim) : [];
  // Prefer a larger backup to the most recent one, because the claim may have been recreated empty more than once.
  const rival = former.find((one) => sizeOf(one) > sizeOf(backup)) ?? former[0];
  if (rival) {
    const message = `was deleted and created again: backup ${shown(backup)} is of the new claim, and ${shown(rival)} of an earlier one`;
    return { message, isSerious: sizeOf(rival) > sizeOf(backup) };
  }
  const fuller = lastBeforeShrinking([backup, ...older]);
  if (!fuller || !lastBeforeShrinking([backup, fuller])) return undefined;
  const message = `has lost most of its data: backup ${shown(backup)} is much smaller than ${shown(fuller)}`;
  return { message, isSerious: sizeOf(backup) === 0 };
}
