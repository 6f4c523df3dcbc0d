/**
 * Decides which backups a VolumeBackupSchedule creates and deletes, and what its status is. Pure functions.
 *
 * If several scheduled times were missed, the schedule backs up once. It skips a claim whose backup is unfinished.
 */
import { shortHash } from '../../../../api/kinds/alerts/receiver.ts';
import { hasEnded, scheduleLabel } from '../../../../api/kinds/backups/backup-names.ts';
import { lastTime, nextTime, scheduleOf } from '../../../../api/kinds/jobs/cron-schedule.ts';
import type { VolumeBackup, VolumeBackupSchedule } from '../../../../api/kinds/resources.ts';
import { type NewCondition, withCondition } from '../../../../api/meta/conditions.ts';
import { compactTimestamp, timestamp } from '../../../../api/meta/object-meta.ts';
import type { Draft } from '../../../../client/client.ts';
import type { ActiveAlert } from '../../../monitoring/alerts/alert-state.ts';
import { evaluateScheduleHealth } from './health.ts';
import { expiredBackups } from './retention.ts';
import type { ScheduledClaim } from './scheduled-claims.ts';

export interface ScheduleDecision {
  create: Draft<VolumeBackup>[];
  expired: VolumeBackup[];
  status: VolumeBackupSchedule['status'];
  /** When the next backups are due or the health changes, or Infinity. */
  nextMs: number;
}

export function decideSchedule(
  schedule: VolumeBackupSchedule,
  { claims, hasTarget }: { claims: readonly ScheduledClaim[]; hasTarget: boolean },
  nowMs: number,
): ScheduleDecision {
  const { spec, status } = schedule;
  const times = scheduleOf(schedule);
  const afterMs = Date.parse(status.lastScheduleTime ?? '') || times.sinceMs;
  const dueMs = spec.suspend ? undefined : lastTime(times, { afterMs, untilMs: nowMs });
  const idle = claims.filter(({ backups }) => backups.every(hasEnded));
  const { activeAlerts, changesAtMs } = evaluateScheduleHealth(schedule, { claims, nowMs });
  const healthy = hasTarget ? healthCondition(claims, activeAlerts[0]) : missingTarget(spec.targetName);
  const never = Number.POSITIVE_INFINITY;
  return {
    create:
      dueMs === undefined ? [] : idle.map(({ claim }) => backupAt(schedule, claim.metadata.name, dueMs)),
    expired: claims.flatMap(({ backups }) => expiredBackups(schedule, backups)),
    status: {
      ...status,
      ...(dueMs === undefined ? {} : { lastScheduleTime: timestamp(dueMs) }),
      conditions: withCondition(status.conditions, healthy, nowMs),
    },
    nextMs: Math.min(nextTime(times, nowMs) ?? never, changesAtMs ?? never),
  };
}

/** The name is deterministic, so a second attempt finds that the backup exists. */
function backupAt(
  { metadata, spec }: VolumeBackupSchedule,
  claimName: string,
  dueMs: number,
): Draft<VolumeBackup> {
  const { targetName, hooks, verifyPercent } = spec;
  const prefix = claimName.slice(0, 200).replace(/[.-]+$/, '');
  const suffix = shortHash([metadata.name, claimName]).slice(0, 6);
  const name = `${prefix}-${compactTimestamp(dueMs).toLowerCase()}-${suffix}`;
  return {
    metadata: { name, namespace: metadata.namespace, labels: { [scheduleLabel]: metadata.name } },
    spec: { claimName, targetName, hooks, verifyPercent },
  };
}

function missingTarget(name: string): NewCondition {
  const message = `backup target "${name}" does not exist; an administrator creates one with 'gantry volume backup-target'`;
  return { type: 'Healthy', status: 'False', reason: 'TargetNotFound', message };
}

function healthCondition(claims: readonly ScheduledClaim[], alert: ActiveAlert | undefined): NewCondition {
  const type = 'Healthy';
  if (claims.length === 0)
    return {
      type,
      status: 'False',
      reason: 'NoClaims',
      message: 'the schedule selects no claim that has a volume',
    };
  if (alert) return { type, status: 'False', reason: alert.reason, message: alert.message };
  const recreated = claims.find(({ formerCount }) => formerCount > 0)?.claim.metadata.name;
  const note = recreated
    ? `; claim ${recreated} was created again, and the backups of the earlier claim do not expire`
    : '';
  return { type, status: 'True', reason: 'OnSchedule', message: `no backup has failed or is overdue${note}` };
}
