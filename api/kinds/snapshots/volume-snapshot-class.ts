/** VolumeSnapshotClass (snapshot.storage.k8s.io/v1): the driver and the deletion policy of snapshots. */
import type { Static } from 'typebox';
import { ageColumn, defineKind, nameColumn, textColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { objectShape, optional, stringMap, text } from '../shapes.ts';
import { localProvisioner } from '../storage/volume-names.ts';
import { deletionPolicyShape, formerlyCustom } from './snapshot-shapes.ts';

const description =
  'A VolumeSnapshotClass defines which driver takes a snapshot, and whether its data is retained.';

const classShape = objectShape(names.VolumeSnapshotClass, description, {
  driver: text(`The CSI driver that takes the snapshots. ${localProvisioner} copies a volume on its node.`, {
    minLength: 1,
  }),
  deletionPolicy: deletionPolicyShape,
  parameters: optional(stringMap('Parameters for the CSI driver.')),
});

export type VolumeSnapshotClass = Static<typeof classShape>;

export const volumeSnapshotClassKind = defineKind<VolumeSnapshotClass>({
  ...names.VolumeSnapshotClass,
  ...formerlyCustom,
  schema: classShape,
  columns: [
    nameColumn,
    textColumn('Driver', 'The driver that takes the snapshots.', ({ driver }) => driver),
    textColumn(
      'DeletionPolicy',
      'Whether the data is deleted with a VolumeSnapshot.',
      ({ deletionPolicy }) => deletionPolicy,
    ),
    ageColumn,
  ],
  strategy: {
    warnings: ({ driver, parameters = {} }) =>
      driver === localProvisioner && Object.keys(parameters).length > 0
        ? [`parameters: has no effect with driver ${localProvisioner}`]
        : [],
  },
});
