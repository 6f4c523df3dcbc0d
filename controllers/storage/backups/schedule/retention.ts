/** Decides which backups of one claim a schedule deletes. Pure functions. */
import { backupTimeMs, isRestorable, newestFirst } from '../../../../api/kinds/backups/backup-names.ts';
import { irreplaceableBackups } from '../../../../api/kinds/backups/claim-history.ts';
import type { VolumeBackup, VolumeBackupSchedule } from '../../../../api/kinds/resources.ts';

/** The number of failed and missing backups that are kept, so that users can read why they failed. */
const keptFailures = 3;
const dayMs = 86_400_000;

/** Only completed backups count towards retention, so a series of failures never expires the last good one. */
export function expiredBackups(
  { spec }: VolumeBackupSchedule,
  backups: readonly VolumeBackup[],
): VolumeBackup[] {
  const { last, daily = 0, weekly = 0, monthly = 0 } = spec.retention;
  const present = newestFirst(backups.filter(({ metadata }) => metadata.deletionTimestamp === undefined));
  const complete = present.filter(isRestorable);
  const dates = new Intl.DateTimeFormat('en-CA', { timeZone: spec.timeZone ?? 'UTC' });
  const dateOf = (backup: VolumeBackup): string => {
    const parts = Object.fromEntries(
      dates.formatToParts(backupTimeMs(backup)).map((part) => [part.type, part.value]),
    );
    return `${parts['year']}-${parts['month']}-${parts['day']}`;
  };
  const lastOfEach = (count: number, periodOf: (date: string) => string | number): VolumeBackup[] => {
    const periods = complete.map((backup) => periodOf(dateOf(backup)));
    return complete.filter((_backup, index) => periods[index] !== periods[index - 1]).slice(0, count);
  };
  const kept = new Set([
    ...complete.slice(0, last),
    ...irreplaceableBackups(complete),
    ...lastOfEach(daily, (date) => date),
    ...lastOfEach(weekly, weekOf),
    ...lastOfEach(monthly, (date) => date.slice(0, 7)),
  ]);
  const failures = present.filter(({ status }) => status.phase === 'Failed' || status.phase === 'Missing');
  return [...complete.filter((backup) => !kept.has(backup)), ...failures.slice(keptFailures)];
}

/** Numbers the weeks from Monday to Sunday. The epoch began on a Thursday. */
function weekOf(date: string): number {
  return Math.floor((Date.parse(date) / dayMs + 3) / 7);
}
