/** The guards of the objects that stand for stored data, such as claims, volumes and snapshots. */
import { sameJson } from '../../../lib/json.ts';
import { valueAt } from '../../meta/field-path.ts';
import { names, traitsOf } from '../names.ts';
import { PersistentVolume } from '../resources.ts';
import { bindCompletedAnnotation } from '../storage/volume-names.ts';
import { type DataGuard, isOf, type Rewind } from './guard.ts';

export const deletedData: DataGuard = {
  refuse({ now, wanted, ownedClaim }, { restore }) {
    if (!now || wanted || restore) return undefined;
    if (traitsOf(now).holds === 'data') return 'deleting it could delete data';
    return ownedClaim && `deleting it would delete the claim ${ownedClaim}`;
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

export const repeatedWork: DataGuard = {
  refuse({ now, wanted }, { restore }) {
    if (now || !wanted || restore) return undefined;
    const would = 'creating it again would';
    if (isOf(wanted, names.VolumeBackup))
      return `${would} take a new backup; if its target still has the data, run 'gantry volume backup-target --import -n ${wanted.metadata.namespace}'`;
    if (isOf(wanted, names.VolumeRestore))
      return `${would} replace the present data of its claim; if you want that, run 'gantry volume restore'`;
    if (isOf(wanted, names.VolumeMove))
      return `${would} start a new move; if you want that, run 'gantry volume move'`;
    const takesSnapshot =
      (isOf(wanted, names.VolumeSnapshot) && valueAt(wanted, 'spec.source.persistentVolumeClaimName')) ||
      (isOf(wanted, names.VolumeSnapshotContent) && valueAt(wanted, 'spec.source.volumeHandle'));
    return takesSnapshot ? `${would} take a new snapshot of the present data` : undefined;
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
