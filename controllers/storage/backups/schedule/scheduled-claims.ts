/** Finds the claims of a VolumeBackupSchedule, with the backups that the schedule has made of each. */
import { newestFirst, scheduleLabel, selectsClaim } from '../../../../api/kinds/backups/backup-names.ts';
import { isOfClaim } from '../../../../api/kinds/backups/claim-history.ts';
import {
  PersistentVolumeClaim,
  VolumeBackup,
  VolumeBackupSchedule,
} from '../../../../api/kinds/resources.ts';
import { controllerOf, type KubeObject, keyOf } from '../../../../api/meta/object-meta.ts';
import { type Caches, type ControllerBuilder, controller } from '../../../../client/controller.ts';

export interface ScheduledClaim {
  claim: PersistentVolumeClaim;
  /** Newest first. The backups of an earlier claim with the same name are left out, and so never expire. */
  backups: VolumeBackup[];
  /** The number of backups of earlier claims with the same name. */
  formerCount: number;
}

/** Returns a controller of schedules that reconciles when their claims or backups change. */
export function scheduleControllerBuilder(): ControllerBuilder<VolumeBackupSchedule> {
  const schedulesBeside = ({ metadata }: KubeObject, { cache }: Caches): string[] =>
    cache(VolumeBackupSchedule).list(metadata.namespace).map(keyOf);
  return controller(VolumeBackupSchedule)
    .watches(VolumeBackup, schedulesBeside)
    .watches(PersistentVolumeClaim, schedulesBeside);
}

/** Omits claims that have no data yet, and the temporary claims of restores. */
export function scheduledClaims(schedule: VolumeBackupSchedule, { cache }: Caches): ScheduledClaim[] {
  const { name, namespace } = schedule.metadata;
  const backups = newestFirst(
    cache(VolumeBackup)
      .list(namespace)
      .filter(({ metadata }) => metadata.labels?.[scheduleLabel] === name)
      .filter(({ metadata, spec }) => !metadata.deletionTimestamp && !spec.source),
  );
  return cache(PersistentVolumeClaim)
    .list(namespace)
    .filter((claim) => selectsClaim(schedule, claim) && claim.status.phase !== 'Pending')
    .filter((claim) => !claim.metadata.deletionTimestamp && controllerOf(claim)?.kind !== 'VolumeRestore')
    .map((claim) => {
      const named = backups.filter(({ spec }) => spec.claimName === claim.metadata.name);
      const own = named.filter((one) => isOfClaim(one, claim));
      return { claim, backups: own, formerCount: named.length - own.length };
    });
}
