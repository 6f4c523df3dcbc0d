/**
 * Records on a BackupTarget whether the last backup reached it. A target is checked only when its settings change, so
 * backups are the evidence that it still works (R13). Ready stays true, so that the next backup can try again.
 */
import { targetUseCondition } from '../../../../api/kinds/backups/backup-names.ts';
import { BackupTarget, VolumeBackup } from '../../../../api/kinds/resources.ts';
import { conditionOf, withCondition } from '../../../../api/meta/conditions.ts';
import { keyOf } from '../../../../api/meta/object-meta.ts';
import { controller } from '../../../../client/controller.ts';

/** The outcomes of a backup that say something about its target, and not only about its own claim. */
const statusByReason = new Map<string | undefined, 'True' | 'False'>([
  ['Verified', 'True'],
  ['TargetUnreachable', 'False'],
  ['TargetFull', 'False'],
  ['WrongPassword', 'False'],
]);

export const targetUseController = controller(VolumeBackup)
  .reads(BackupTarget)
  .options({ name: 'backup-target-use', concurrency: 1 })
  .reconcile(async (backup, { cache, client }) => {
    const { completionTime, conditions } = backup.status;
    const { reason = '', message } = conditionOf(conditions, 'Ready') ?? {};
    const status = statusByReason.get(reason);
    const target = cache(BackupTarget).get(backup.spec.targetName);
    if (!target || !status || completionTime === undefined) return undefined;
    const { lastHeartbeatTime = '' } = conditionOf(target.status.conditions, targetUseCondition) ?? {};
    if (completionTime <= lastHeartbeatTime) return undefined;
    const use = {
      type: targetUseCondition,
      status,
      reason,
      message: `backup ${keyOf(backup)}: ${message}`,
      lastHeartbeatTime: completionTime,
    };
    const next = withCondition(target.status.conditions, use, Date.parse(completionTime));
    await client.updateStatus(BackupTarget, { ...target, status: { ...target.status, conditions: next } });
    return undefined;
  });
