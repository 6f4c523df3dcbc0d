/** The guards of the objects that stand for stored data, such as claims, volumes and snapshots. */
import { sameJson } from '../../../lib/json.ts';
import { valueAt } from '../../meta/field-path.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { isCustomKind, names, traitsOf } from '../names.ts';
import { PersistentVolume, PersistentVolumeClaim, type VolumeMove } from '../resources.ts';
import { isMoveFinished } from '../storage/move-rules.ts';
import { bindCompletedAnnotation, isDataTask } from '../storage/volume-names.ts';
import { type DataGuard, isOf, type Rewind } from './guard.ts';

export const deletedData: DataGuard = {
  refuse({ now, wanted, ownedData }, { restore }) {
    if (!now || wanted || restore) return undefined;
    if (traitsOf(now).holds === 'data') return 'deleting it could delete data';
    return ownedData && `deleting it would delete the ${ownedData}`;
  },
  // A restore retains the claim's volume instead, which the user of another command may not do.
  warn({ now, wanted }, { list, restore }) {
    if (restore || !now || !wanted || sameJson(now.spec, wanted.spec) || !isCustomKind(now)) return undefined;
    const claim = list(PersistentVolumeClaim, 'whether its operator will delete claims')?.find(
      ({ metadata }) => metadata.ownerReferences?.some(({ uid }) => uid === now.metadata.uid),
    );
    return (
      claim && `the operator of ${now.kind} ${now.metadata.name} may delete claim ${claim.metadata.name}`
    );
  },
};

export const deletionPolicy: DataGuard = {
  refuse({ now, wanted }, { restore }) {
    if (!isOf(wanted, names.PersistentVolume, names.VolumeSnapshotContent) || (restore && !now))
      return undefined;
    const [policy, field, user] = isOf(wanted, names.PersistentVolume)
      ? (['reclaim policy', 'persistentVolumeReclaimPolicy', 'claim'] as const)
      : (['deletion policy', 'deletionPolicy', 'snapshot'] as const);
    if (wanted?.spec?.[field] !== 'Delete') return undefined;
    if (now?.spec?.[field] !== 'Delete')
      return `that would set its ${policy} to Delete, so its data would be deleted once it has no ${user}; if you want that, set spec.${field} yourself`;
    return sameJson(now.spec?.['claimRef'], wanted.spec?.['claimRef'])
      ? undefined
      : 'that would take it from its claim, and its reclaim policy would then delete its data';
  },
};

const activePhases: unknown[] = ['Pending', 'Preparing', 'Running', 'Restoring', 'Switching'];

/** Returns the work that a recreated object would do again. Only a restore brings back the status of finished work. */
export function repeatedWorkOf(object: AnyObject, restore?: { isNewCluster: boolean }): string | undefined {
  const runs = !restore || activePhases.includes(object.status?.['phase']);
  if (isOf(object, names.VolumeBackup) && runs)
    return `take a new backup; if its target still has the data, run 'gantry volume backup-target --import -n ${object.metadata.namespace}'`;
  if (isOf(object, names.VolumeRestore) && (runs || !restore?.isNewCluster))
    return "replace the present data of its claim; if you want that, run 'gantry volume restore'";
  if (isOf(object, names.VolumeMove) && !(restore && isMoveFinished(object as VolumeMove)))
    return "start a new move; if you want that, run 'gantry volume move'";
  // A restore into a new cluster keeps a data task in order to terminate it, because a node may still be running it.
  if (isOf(object, names.Task, names.Pod) && isDataTask(object) && !restore?.isNewCluster)
    return 'repeat its work on a volume that may hold newer data';
  const takesSnapshot =
    (isOf(object, names.VolumeSnapshot) && valueAt(object, 'spec.source.persistentVolumeClaimName')) ||
    (isOf(object, names.VolumeSnapshotContent) && valueAt(object, 'spec.source.volumeHandle'));
  return takesSnapshot && !restore ? 'take a new snapshot of the present data' : undefined;
}

export const repeatedWork: DataGuard = {
  refuse({ now, wanted }, { restore }) {
    const work = now || restore ? undefined : wanted && repeatedWorkOf(wanted);
    return work && `creating it again would ${work}`;
  },
};

function formerVolume({ now, wanted }: Rewind): unknown {
  return !now && isOf(wanted, names.PersistentVolumeClaim) && wanted?.spec?.['volumeName'];
}

const waysOut = ({ wanted }: Rewind): string =>
  `run 'gantry volume restore -n ${wanted?.metadata.namespace} ${wanted?.metadata.name}' to restore a backup, or create a new claim to start empty`;

/** A recreated claim must neither wait for a volume that is gone, nor let its tasks start on an empty one. */
export const missingVolume: DataGuard = {
  refuse(rewind, { list, restore }) {
    const name = formerVolume(rewind);
    if (!name || restore) return undefined;
    const isGone = list(PersistentVolume, 'whether its volume still exists')?.every(
      ({ metadata }) => metadata.name !== name || metadata.deletionTimestamp,
    );
    return isGone ? `its volume ${name} no longer exists; ${waysOut(rewind)}` : undefined;
  },
  amend(rewind, { restore }) {
    const [{ wanted }, name] = [rewind, formerVolume(rewind)];
    if (!wanted || !name || restore) return undefined;
    const annotations = { ...wanted.metadata.annotations, [bindCompletedAnnotation]: 'yes' };
    return {
      object: { ...wanted, metadata: { ...wanted.metadata, annotations } },
      note: `the claim is Lost until an administrator removes spec.claimRef.uid from volume ${name}. If that volume is gone, ${waysOut(rewind)}`,
    };
  },
};
