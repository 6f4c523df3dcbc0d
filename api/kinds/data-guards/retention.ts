/** The guards against an earlier spec that would make a controller or a program delete data. */
import { sameJson } from '../../../lib/json.ts';
import { valueAt } from '../../meta/field-path.ts';
import type { AnyObject, KubeObject } from '../../meta/object-meta.ts';
import { scheduleLabel } from '../backups/backup-names.ts';
import { backupsAtRisk } from '../backups/retention-changes.ts';
import { artifactOwnerUids, loweredRunLimits } from '../jobs/run-retention.ts';
import {
  autoscalerTargetOf,
  claimsScaledAway,
  deletesClaimsWhenScaled,
  retainWhenScaledAnnotation,
} from '../jobs/scaled-claims.ts';
import { isCustomKind, traitsOf } from '../names.ts';
import {
  Job,
  PersistentVolumeClaim,
  resource,
  StatefulSet,
  VolumeBackup,
  VolumeBackupSchedule,
  Workflow,
} from '../resources.ts';
import { type DataGuard, isOf, type Surroundings } from './guard.ts';

export const scaledClaims: DataGuard = {
  protect({ now, wanted }, around) {
    if (!wanted || sameJson(now?.spec, wanted.spec)) return [];
    const { workloads, replicas } = scaledBy(wanted, now, around);
    return workloads.filter(deletesClaimsWhenScaled).flatMap((workload) =>
      claimsScaledAway(workload, around.list(PersistentVolumeClaim) ?? [], replicas)
        .filter((claim) => around.restore?.existsNow(claim) ?? true)
        .map((object) => ({
          resource: PersistentVolumeClaim,
          object,
          metadata: { annotations: { [retainWhenScaledAnnotation]: 'true' } },
          note: `kept with its data, although ${workload.kind} ${workload.metadata.name} has whenScaled: Delete and may be scaled down; it gets the annotation ${retainWhenScaledAnnotation}`,
        })),
    );
  },
};

/** Returns the workloads whose size the object decides, and the fewest replicas that it may give them. */
function scaledBy(
  wanted: AnyObject,
  now: AnyObject | undefined,
  { list, restore }: Surroundings,
): { workloads: AnyObject[]; replicas?: number } {
  const target = autoscalerTargetOf(wanted);
  if (target) {
    const all = list(resource<AnyObject>(target.kind)) ?? [];
    const workloads = all.filter(({ metadata }) => metadata.name === target.name);
    return { workloads, replicas: target.minReplicas };
  }
  if (!now?.metadata.uid || !isCustomKind(now)) return { workloads: [wanted] };
  // An operator may derive any number of replicas from the earlier spec of its custom resource.
  const ownerUids = (one: KubeObject): (string | undefined)[] =>
    restore?.ownerUids(one) ?? one.metadata.ownerReferences?.map(({ uid }) => uid) ?? [];
  const workloads = [StatefulSet, Job]
    .flatMap((kind) => list(resource<AnyObject>(kind), 'whether its operator will delete claims') ?? [])
    .filter((one) => deletesClaimsWhenScaled(one) && ownerUids(one).includes(now.metadata.uid));
  return { workloads, replicas: 0 };
}

export const backupRetention: DataGuard = {
  protect({ now, wanted }, { list, restore }) {
    if (!isOf(wanted, VolumeBackupSchedule)) return [];
    const [present, next] = [now, wanted] as [VolumeBackupSchedule | undefined, VolumeBackupSchedule];
    const { name } = next.metadata;
    const own = list(VolumeBackup)?.filter(({ metadata }) => metadata.labels?.[scheduleLabel] === name) ?? [];
    // Backups that all come from the restored file already satisfy the restored retention.
    if (restore && !own.some(restore.existsNow)) return [];
    return backupsAtRisk({ present, next }, own).map((object) => ({
      resource: VolumeBackup,
      object,
      metadata: { labels: { [scheduleLabel]: null } },
      note: `kept until you delete it, because the earlier retention of ${next.kind} ${name} could expire it`,
    }));
  },
};

function runWithArtifacts(owner: AnyObject, { list }: Surroundings): KubeObject | undefined {
  const runs: readonly KubeObject[] | undefined =
    traitsOf(owner).schedule?.starts === Workflow.kind ? list(Workflow) : [owner];
  return runs?.find((run) => artifactOwnerUids(run).includes(owner.metadata.uid));
}

export const artifacts: DataGuard = {
  refuse({ now, wanted }, around) {
    const [field] = wanted ? loweredRunLimits(now, wanted) : [];
    const run = now && (field || !wanted) && !around.restore && runWithArtifacts(now, around);
    if (!run) return undefined;
    const loss = `could delete workflow/${run.metadata.name} with its artifacts`;
    return field
      ? `its earlier spec.${field} ${loss}; if you want that, set the field yourself`
      : `deleting it ${loss}`;
  },
  amend({ now, wanted }, around) {
    if (!around.restore || !now || !wanted || now.metadata.uid !== wanted.metadata.uid) return undefined;
    const fields = loweredRunLimits(now, wanted);
    if (fields.length === 0 || !runWithArtifacts(now, around)) return undefined;
    const spec = { ...wanted.spec };
    for (const field of fields)
      if (now.spec?.[field] === undefined) delete spec[field];
      else spec[field] = now.spec[field];
    const stays = fields.map((field) => `its spec.${field} stays`).join(' and ');
    return { object: { ...wanted, spec }, note: `${stays}, because the earlier one could delete artifacts` };
  },
};

/**
 * Annotation on any object, set by users. A number that says how long the object's program keeps data. No undo, rollback
 * or restore lowers it, or brings back a workload with a lower number than a claim that it mounts.
 */
const retentionAnnotation = 'gantry.dev/retention';

const declaredBy = (object: KubeObject | undefined): string | undefined =>
  object?.metadata.annotations?.[retentionAnnotation];
const retentionOf = (object: KubeObject): number => Number(declaredBy(object) ?? 0);

export const declaredRetention: DataGuard = {
  refuse({ now, wanted }, { list }) {
    if (!wanted || declaredBy(now) === declaredBy(wanted)) return undefined;
    const volumes = !now && retentionOf(wanted) > 0 && valueAt(wanted, 'spec.template.spec.volumes');
    const holders: readonly (KubeObject | undefined)[] | undefined = Array.isArray(volumes)
      ? list(PersistentVolumeClaim)?.filter(({ metadata }) =>
          volumes.some((volume) => volume?.persistentVolumeClaim?.claimName === metadata.name),
        )
      : [now];
    // This comparison also refuses if a value is not a number.
    const longer = holders?.find((one) => one && !(retentionOf(one) <= retentionOf(wanted)));
    return (
      longer &&
      `its earlier version may keep less data than ${retentionAnnotation}: ${declaredBy(longer)}; change it with 'gantry app sync' or 'gantry apply'`
    );
  },
};
