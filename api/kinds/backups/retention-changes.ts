/**
 * Finds the backups that a VolumeBackupSchedule could expire after a change of its spec. Commands that bring back an
 * earlier spec remove the schedule's label from these backups, so that they stay. Pure functions.
 */
import { sameJson } from '../../../lib/json.ts';
import { newestFirst, scheduleLabel } from './backup-names.ts';
import type { VolumeBackup } from './volume-backup.ts';
import type { VolumeBackupSchedule } from './volume-backup-schedule.ts';

type Schedule = Pick<VolumeBackupSchedule, 'metadata' | 'spec'>;

function keepsLess({ spec: present }: Schedule, { spec: next }: Schedule): boolean {
  const counts = ['last', 'daily', 'weekly', 'monthly'] as const;
  return (
    counts.some((count) => (next.retention[count] ?? 0) < (present.retention[count] ?? 0)) ||
    next.timeZone !== present.timeZone ||
    !sameJson(next.claimSelector, present.claimSelector)
  );
}

/**
 * Returns the schedule's backups of each claim, except for the newest `retention.last`. Returns none if the `next`
 * spec retains every backup that the `present` spec retains. `backups` are those of the schedule's namespace.
 */
export function backupsAtRisk(
  { present, next }: { present: Schedule | undefined; next: Schedule },
  backups: readonly VolumeBackup[],
): VolumeBackup[] {
  if (present && !keepsLess(present, next)) return [];
  const newer = new Map<string, number>();
  return newestFirst(backups).filter(({ metadata, spec, status }) => {
    if (metadata.labels?.[scheduleLabel] !== next.metadata.name || metadata.deletionTimestamp) return false;
    if (status.phase === 'Failed') return false;
    // A backup that is still running counts, because it displaces an older one when it completes.
    const rank = (newer.get(spec.claimName) ?? 0) + 1;
    newer.set(spec.claimName, rank);
    return rank > next.spec.retention.last;
  });
}
