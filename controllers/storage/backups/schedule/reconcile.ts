/** The VolumeBackupSchedule controller. It sets `lastScheduleTime` only after creating all backups that are due. */
import { isDeepStrictEqual } from 'node:util';
import { BackupTarget, VolumeBackup, VolumeBackupSchedule } from '../../../../api/kinds/resources.ts';
import { hasReason } from '../../../../api/meta/api-error.ts';
import { conditionOf } from '../../../../api/meta/conditions.ts';
import { keyOf } from '../../../../api/meta/object-meta.ts';
import type { ReconcileContext, Result } from '../../../../client/controller.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { ignoringChanges, isApiRejection, isWritten } from '../../../toolkit/ignoring-changes.ts';
import { decideSchedule } from './decide.ts';
import { scheduleControllerBuilder, scheduledClaims } from './scheduled-claims.ts';

/** Bounds each wait, so that the controller notices a jump of the clock. */
const longestWaitMs = 600_000;

export const backupScheduleController = scheduleControllerBuilder()
  .watches(BackupTarget, ({ metadata }, { cache }) =>
    cache(VolumeBackupSchedule)
      .list()
      .filter(({ spec }) => spec.targetName === metadata.name)
      .map(keyOf),
  )
  .options({ name: 'backup-schedules' })
  .reconcile(reconcileSchedule);

async function reconcileSchedule(
  schedule: VolumeBackupSchedule,
  context: ReconcileContext,
): Promise<Result | undefined> {
  if (schedule.metadata.deletionTimestamp !== undefined) return undefined;
  const { cache, client, clock, events } = context;
  const nowMs = clock.now();
  const { create, expired, status, nextMs } = decideSchedule(
    schedule,
    {
      claims: scheduledClaims(schedule, context),
      hasTarget: cache(BackupTarget).get(schedule.spec.targetName) !== undefined,
    },
    nowMs,
  );
  for (const draft of create)
    await client.create(VolumeBackup, draft).catch((error: unknown) => {
      if (hasReason(error, 'AlreadyExists')) return;
      if (!isApiRejection(error)) throw error;
      events.record(schedule, { type: 'Warning', reason: 'FailedCreate', message: messageOf(error) });
    });
  for (const { metadata } of expired) {
    const preconditions = { uid: metadata.uid, resourceVersion: metadata.resourceVersion };
    await ignoringChanges(() => client.delete(VolumeBackup, metadata, { preconditions }));
  }
  const isChanged = !isDeepStrictEqual(status, schedule.status);
  if (
    isChanged &&
    (await isWritten(() => client.updateStatus(VolumeBackupSchedule, { ...schedule, status })))
  ) {
    const { status: healthy, reason = '', message = '' } = conditionOf(status.conditions, 'Healthy') ?? {};
    if (healthy === 'False') events.record(schedule, { type: 'Warning', reason, message });
  }
  return { requeueAfterMs: Math.min(nextMs - nowMs, longestWaitMs) };
}
