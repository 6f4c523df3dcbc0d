/** Records the alerts of VolumeBackupSchedules as notifications, which controllers/monitoring/alerts/delivery sends. */
import { VolumeBackupSchedule } from '../../../../api/kinds/resources.ts';
import { recordNotifications } from '../../../monitoring/alerts/reconcile.ts';
import { evaluateScheduleHealth } from './health.ts';
import { scheduleControllerBuilder, scheduledClaims } from './scheduled-claims.ts';

export const backupAlertController = scheduleControllerBuilder()
  .options({ name: 'backup-alerts', gatherMs: 100 })
  .reconcile((schedule, context) =>
    recordNotifications(schedule, { context, resource: VolumeBackupSchedule }, ({ lateAfterSeconds }) => {
      const claims = scheduledClaims(schedule, context);
      return evaluateScheduleHealth(schedule, { claims, lateAfterSeconds, nowMs: context.clock.now() });
    }),
  );
