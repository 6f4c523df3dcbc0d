/** The health of claims, volumes, snapshots, backups and volume moves. Pure functions. */
import { NextDeadline } from '../../../lib/next-deadline.ts';
import type { Condition } from '../../meta/conditions.ts';
import { type Health, health, isProblem, withSince } from '../../meta/health.ts';
import type {
  PersistentVolume,
  PersistentVolumeClaim,
  VolumeBackupSchedule,
  VolumeSnapshot,
} from '../resources.ts';
import { isDataMissing, isProvisioned, isUnconfirmed } from '../storage/volume-names.ts';
import { taskHealth } from '../tasks/task-health.ts';
import { byConditions, byStandardConditions } from './conditions.ts';
import type { Related } from './related.ts';

export function claimHealth(claim: PersistentVolumeClaim, { objects, nowMs }: Related): Health {
  const { spec, status } = claim;
  if (status.phase === 'Lost') return health('Failed', 'Lost', `volume ${spec.volumeName} is lost`);
  const resizeError = byConditions(status, {
    'ControllerResizeError=True': 'Degraded',
    'NodeResizeError=True': 'Degraded',
  });
  const resize = byConditions(status, {
    'Resizing=True': 'Progressing',
    'FileSystemResizePending=True': 'Progressing',
  });
  const known =
    byConditions(status, {
      'Confirmed=Unknown': 'Unknown',
      'Degraded=True/Unavailable': 'Unavailable',
      'ProvisioningFailed=True': 'Unavailable',
    }) ??
    (resizeError && { ...resizeError, reason: 'ResizeFailed' }) ??
    byConditions(status, { 'AlmostFull=True': 'Degraded', 'Degraded=True': 'Degraded' }) ??
    (resize && { ...resize, reason: 'Resizing' });
  if (known) return known;
  if (status.phase === 'Bound') return health('Healthy', 'Bound');
  // Most claims get a volume only when a task needs one, so waiting is not a problem in itself.
  const blocked = objects
    ?.tasksThatMount(claim)
    .find((task) => task.status.pending && isProblem(taskHealth(task, new NextDeadline(nowMs))));
  return blocked
    ? health(
        'Unavailable',
        'Unbound',
        `the claim has no volume, and task ${blocked.metadata.name} cannot be scheduled: ${blocked.status.pending?.message}`,
      )
    : (byConditions(status, { 'Populated=False': 'Progressing' }) ??
        health('Progressing', 'Pending', 'the claim has no volume yet'));
}

export function volumeHealth(volume: PersistentVolume): Health {
  if (isDataMissing(volume))
    return health('Failed', 'DataMissing', "the volume's data is missing from its node");
  if (isUnconfirmed(volume))
    return health(
      'Unknown',
      'Unconfirmed',
      `the volume was restored, and ${isProvisioned(volume) ? 'its node has not confirmed it' : 'no task has mounted it since'}`,
    );
  const { status } = volume;
  const { phase = 'Pending', reason = phase, message, lastPhaseTransitionTime } = status;
  const states = {
    Pending: 'Progressing',
    Available: 'Healthy',
    Bound: 'Healthy',
    Released: 'Suspended',
    Failed: 'Failed',
  } as const;
  return withSince(health(states[phase], reason, message), lastPhaseTransitionTime);
}

export function snapshotHealth({ status }: VolumeSnapshot): Health {
  if (status?.readyToUse) return health('Complete', 'ReadyToUse');
  return status?.error
    ? withSince(health('Failed', 'SnapshotFailed', status.error.message), status.error.time)
    : health('Progressing', 'Pending');
}

interface VolumeOperation {
  status: { phase?: string; message?: string; completionTime?: string; conditions?: Condition[] };
}

/** Returns the health of a backup, a restore or a move. */
export function operationHealth({ status }: VolumeOperation): Health {
  const { phase = 'Pending', conditions = [], completionTime } = status;
  const { reason = phase, message = status.message } =
    conditions.find(({ type }) => ['Ready', 'Complete', 'Completed'].includes(type)) ?? {};
  const isComplete = phase === 'Completed' || phase === 'Succeeded';
  return withSince(
    health(
      phase === 'Failed' || phase === 'Missing' ? 'Failed' : isComplete ? 'Complete' : 'Progressing',
      reason,
      message,
    ),
    completionTime,
  );
}

export function backupScheduleHealth({ spec, status }: VolumeBackupSchedule): Health {
  if (spec.suspend) return health('Suspended', 'Suspended');
  return byStandardConditions(status) ?? health('Progressing', 'Pending');
}
