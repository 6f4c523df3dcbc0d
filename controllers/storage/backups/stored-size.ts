/**
 * Accounts for the space that a namespace's backups take in their targets. Pure functions.
 *
 * Invariant: the backups of a repository share their data, so only one of them records the repository's size.
 */
import { backupStorageResource } from '../../../api/kinds/quotas/quota-usage.ts';
import type { ResourceQuota, VolumeBackup } from '../../../api/kinds/resources.ts';
import type { Explanation } from '../../../api/meta/conditions.ts';
import { formatMebibytes, wholeUnits } from '../../../api/meta/quantity.ts';
import type { BackupChange } from './step.ts';

/**
 * Extends `changes` so that one backup records `measured`, the repository's size in bytes, and no other backup has
 * a size. `backups` are the backups that stay in the repository, oldest first.
 */
export function withRepositorySize(
  changes: readonly BackupChange[],
  backups: readonly VolumeBackup[],
  measured: unknown,
): BackupChange[] {
  if (typeof measured !== 'number') return [...changes];
  const statuses = new Map(changes.map(({ backup, status }) => [backup, status]));
  const statusOf = (backup: VolumeBackup) => statuses.get(backup) ?? backup.status;
  const holder = backups.findLast((one) => statusOf(one).phase === 'Completed') ?? backups.at(-1);
  for (const backup of backups) {
    const { repositoryBytes, ...status } = statusOf(backup);
    if (backup === holder) statuses.set(backup, { ...status, repositoryBytes: measured });
    else if (repositoryBytes !== undefined) statuses.set(backup, status);
  }
  return [...statuses].map(([backup, status]) => ({ backup, status }));
}

/** Returns the error for a quota that is already used up. A backup's own size is unknown before it runs. */
export function exhaustedQuota(
  quotas: readonly ResourceQuota[],
  backups: readonly VolumeBackup[],
): Explanation | undefined {
  // Sum the sizes here, because a quota's status may not yet include a backup that has just completed.
  const used = backups.reduce((sum, { status }) => sum + (status.repositoryBytes ?? 0), 0);
  for (const { metadata, spec } of quotas) {
    const hard = spec?.hard?.[backupStorageResource];
    if (hard === undefined || used < wholeUnits(hard)) continue;
    const message = `the namespace's backups take ${formatMebibytes(used)}, and ResourceQuota "${metadata.name}" limits ${backupStorageResource} to ${hard}; delete backups, or ask for a larger quota`;
    return { reason: 'QuotaExceeded', message };
  }
  return undefined;
}
