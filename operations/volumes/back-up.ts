/** Backs up one claim, or all claims of the cluster, now. */
import {
  defaultTargetName,
  hasEnded,
  isRestorable,
  isUnconfirmed,
  newestFirst,
  selectsClaim,
} from '../../api/kinds/backups/backup-names.ts';
import { irreplaceableBackups, isOfClaim } from '../../api/kinds/backups/claim-history.ts';
import { PersistentVolumeClaim, VolumeBackup, VolumeBackupSchedule } from '../../api/kinds/resources.ts';
import { controllerOf, keyOf } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { addToGroup } from '../../lib/group-by.ts';
import { untilEnded, type Waiting } from './backup-waits.ts';

export interface BackupSettings {
  targetName?: string | undefined;
  labels?: Record<string, string> | undefined;
}

/** Label on VolumeBackup, set by `gantry backup --volumes --keep`. The series that the backup belongs to. */
export const seriesLabel = 'gantry.dev/backup-series';
/** Bounds the load that a backup of all claims puts on the nodes and the target. */
const backupsAtOnce = 4;

/** Creates a VolumeBackup. It uses the hooks and target of the claim's schedule, to be as consistent as its backups. */
export async function startBackup(
  client: Client,
  claim: PersistentVolumeClaim,
  { targetName, labels }: BackupSettings = {},
): Promise<VolumeBackup> {
  const { namespace, name: claimName } = claim.metadata;
  const { items } = await client.list(VolumeBackupSchedule, { namespace });
  const schedules = items.filter((schedule) => selectsClaim(schedule, claim));
  const { spec } = schedules.find((schedule) => schedule.spec.hooks) ?? schedules[0] ?? {};
  return client.create(VolumeBackup, {
    metadata: { generateName: `${claimName.slice(0, 200).replace(/[.-]+$/, '')}-`, namespace, labels },
    spec: {
      claimName,
      targetName: targetName ?? spec?.targetName ?? defaultTargetName,
      hooks: spec?.hooks,
      verifyPercent: spec?.verifyPercent,
    },
  });
}

export function untilBackedUp(
  client: Client,
  { metadata }: VolumeBackup,
  waiting: Waiting,
): Promise<VolumeBackup> {
  return untilEnded<VolumeBackup>(
    client,
    { resource: VolumeBackup, key: metadata, isDone: hasEnded },
    waiting,
  );
}

export interface AllClaimsRequest extends Waiting, BackupSettings {
  /** Called with each backup that has ended, or with the error that prevented it. */
  onResult(claim: PersistentVolumeClaim, result: VolumeBackup | Error): void;
}

/** Backs up each claim that has a volume, except those that are deleted with a task or a restore. */
export async function backUpAllClaims(client: Client, request: AllClaimsRequest): Promise<void> {
  const isTemporary = (claim: PersistentVolumeClaim): boolean =>
    claim.metadata.deletionTimestamp !== undefined ||
    ['Task', 'Pod', 'VolumeRestore'].includes(controllerOf(claim)?.kind ?? '');
  const { items } = await client.list(PersistentVolumeClaim);
  const queue = items.filter((claim) => claim.status.phase !== 'Pending' && !isTemporary(claim));
  const work = async (): Promise<void> => {
    for (let claim = queue.shift(); claim; claim = queue.shift()) {
      const result = await startBackup(client, claim, request)
        .then((backup) => untilBackedUp(client, backup, request))
        .catch((error: Error) => error);
      request.signal.throwIfAborted();
      request.onResult(claim, result);
    }
  };
  await Promise.all(Array.from({ length: backupsAtOnce }, work));
}

/**
 * Deletes the backups of a series, except each claim's newest `keep` completed backups, its irreplaceable ones and
 * its last failed one. The backups of a deleted claim are kept, even if a new claim has the same name.
 */
export async function expireSeries(client: Client, series: string, keep: number): Promise<void> {
  const { items } = await client.list(VolumeBackup, { labelSelector: `${seriesLabel}=${series}` });
  const claims = new Map(
    (await client.list(PersistentVolumeClaim)).items.map((claim) => [keyOf(claim), claim]),
  );
  const groups = new Map<string, VolumeBackup[]>();
  for (const backup of newestFirst(items)) {
    const { metadata, spec, status } = backup;
    if (!hasEnded(backup) || isUnconfirmed(backup) || spec.source || metadata.deletionTimestamp) continue;
    const key = `${metadata.namespace}/${spec.claimName}`;
    const claim = claims.get(key);
    if (!claim || !isOfClaim(backup, claim)) continue;
    const group = `${key}/${status.phase}`;
    addToGroup(groups, group, backup);
  }
  for (const backups of groups.values()) {
    const kept = isRestorable(backups[0]!)
      ? [...backups.slice(0, keep), ...irreplaceableBackups(backups)]
      : backups.slice(0, 1);
    for (const backup of backups)
      if (!kept.includes(backup)) await client.delete(VolumeBackup, backup.metadata);
  }
}
