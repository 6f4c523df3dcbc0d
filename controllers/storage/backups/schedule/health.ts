/** Evaluates the health of a VolumeBackupSchedule from its claims and their backups. Pure functions. */
import { backupTimeMs, hasEnded, isRestorable } from '../../../../api/kinds/backups/backup-names.ts';
import { unconfirmedReason } from '../../../../api/kinds/backups/unconfirmed-backup.ts';
import { nextTime, scheduleOf } from '../../../../api/kinds/jobs/cron-schedule.ts';
import type { VolumeBackupSchedule } from '../../../../api/kinds/resources.ts';
import { conditionOf } from '../../../../api/meta/conditions.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import { NextDeadline } from '../../../../lib/next-deadline.ts';
import type { ActiveAlert, AlertState } from '../../../monitoring/alerts/alert-state.ts';
import type { ScheduledClaim } from './scheduled-claims.ts';

export interface ScheduleHealthInput {
  claims: readonly ScheduledClaim[];
  lateAfterSeconds?: number | undefined;
  nowMs: number;
}

/** Returns at most one alert of each type. Each alert describes the first claim that has the problem. */
export function evaluateScheduleHealth(
  schedule: VolumeBackupSchedule,
  input: ScheduleHealthInput,
): AlertState {
  const { claims, lateAfterSeconds, nowMs } = input;
  const next = new NextDeadline(nowMs);
  const times = scheduleOf(schedule);
  const overdue = (afterMs: number, describe: (due: string) => string): ActiveAlert[] => {
    const dueMs = nextTime(times, Math.max(afterMs, times.sinceMs));
    if (dueMs === undefined || schedule.spec.suspend) return [];
    const untilMs = lateAfterSeconds === undefined ? nextTime(times, dueMs) : dueMs + lateAfterSeconds * 1000;
    if (untilMs === undefined || !next.hasPassed(untilMs)) return [];
    return [
      { on: 'Late', reason: 'BackupOverdue', message: describe(timestamp(dueMs)), since: timestamp(untilMs) },
    ];
  };
  const late =
    claims.length === 0
      ? overdue(0, () => 'the schedule selects no claim that has a volume; check spec.claimSelector')
      : claims.flatMap((one) =>
          overdue(
            protectedAtMs(one),
            (due) =>
              `the backup of claim ${one.claim.metadata.name} that was due at ${due} has not completed`,
          ),
        );
  const activeAlerts = [claims.flatMap(lastFailure), late].flatMap(summarized);
  return { activeAlerts, isHealthy: activeAlerts.length === 0, changesAtMs: next.ms };
}

function protectedAtMs({ claim, backups }: ScheduledClaim): number {
  const last = backups.find(isRestorable);
  return Math.max(last ? backupTimeMs(last) : 0, Date.parse(claim.metadata.creationTimestamp ?? '') || 0);
}

function lastFailure({ backups }: ScheduledClaim): ActiveAlert[] {
  const last = backups.find(hasEnded);
  if (!last || isRestorable(last)) return [];
  const { phase } = last.status;
  if (phase === 'Unknown' && conditionOf(last.status.conditions, 'Ready')?.reason === unconfirmedReason)
    return [];
  const what = { Unknown: 'is not confirmed', Missing: 'is missing' }[phase as string] ?? 'failed';
  const { reason = 'Failed', message } = conditionOf(last.status.conditions, 'Ready') ?? {};
  const since = last.status.completionTime ?? '';
  return [{ on: 'Failed', reason, message: `backup ${last.metadata.name} ${what}: ${message}`, since }];
}

function summarized([first, ...others]: readonly ActiveAlert[]): ActiveAlert[] {
  if (!first || others.length === 0) return first ? [first] : [];
  return [{ ...first, message: `${others.length + 1} claims are affected; ${first.message}` }];
}
