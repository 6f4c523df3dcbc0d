/** VolumeSnapshotContent (snapshot.storage.k8s.io/v1): the data of a VolumeSnapshot, as its driver knows it. */
import { type Static, Type } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { formatBytes } from '../../meta/quantity.ts';
import { requiredValue } from '../causes.ts';
import { ageColumn, defineKind, nameColumn, textColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { choice, describedObject, objectReferenceShape, objectShape, optional, text } from '../shapes.ts';
import { deletionPolicyShape, formerlyCustom, snapshotErrorShape, sourceCauses } from './snapshot-shapes.ts';

const description =
  'A VolumeSnapshotContent represents the data of a VolumeSnapshot, as a PersistentVolume does for a claim.';

const int64 = (about: string) => Type.Integer({ format: 'int64', minimum: 0, description: about });

const contentShape = objectShape(names.VolumeSnapshotContent, description, {
  spec: describedObject('The snapshot in the storage system.', {
    volumeSnapshotRef: {
      ...objectReferenceShape,
      description: 'The VolumeSnapshot that this content belongs to.',
    } as typeof objectReferenceShape,
    deletionPolicy: deletionPolicyShape,
    driver: text('The CSI driver that holds the data, or gantry.dev/local.', { minLength: 1 }),
    volumeSnapshotClassName: optional(text('The VolumeSnapshotClass that the snapshot was taken with.')),
    source: describedObject('Where the data comes from. Set exactly one field.', {
      volumeHandle: optional(text("The driver's ID of the volume to take a snapshot of.")),
      snapshotHandle: optional(text("The driver's ID of a snapshot that exists already.")),
    }),
    sourceVolumeMode: optional(text('The volumeMode of the volume: Filesystem or Block.')),
  }),
  status: optional(
    describedObject('The state that the driver reports.', {
      snapshotHandle: optional(
        text("The driver's ID of the snapshot. For a local snapshot, the PersistentVolume that holds it."),
      ),
      creationTime: optional(int64('When the snapshot was taken, in nanoseconds since 1970.')),
      restoreSize: optional(int64('The size of the snapshot, in bytes.')),
      readyToUse: optional(choice('Whether claims can be filled from the snapshot.')),
      error: optional(snapshotErrorShape),
      volumeGroupSnapshotHandle: optional(
        text("The driver's ID of the group snapshot. Gantry stores this field but does not use it."),
      ),
    }),
  ),
});

export type VolumeSnapshotContent = Static<typeof contentShape>;

export const volumeSnapshotContentKind = defineKind<VolumeSnapshotContent>({
  ...names.VolumeSnapshotContent,
  ...formerlyCustom,
  schema: contentShape,
  columns: [
    nameColumn,
    textColumn(
      'ReadyToUse',
      'Whether the snapshot can be restored to a new claim.',
      ({ status }) => `${status?.readyToUse ?? false}`,
    ),
    textColumn('RestoreSize', 'The size of the snapshot.', ({ status }) =>
      status?.restoreSize === undefined ? '' : formatBytes(status.restoreSize),
    ),
    textColumn(
      'DeletionPolicy',
      'Whether it is deleted with its VolumeSnapshot.',
      ({ spec }) => spec.deletionPolicy,
    ),
    textColumn('Driver', 'The driver that holds the data.', ({ spec }) => spec.driver),
    textColumn(
      'VolumeSnapshot',
      'The VolumeSnapshot that it belongs to.',
      ({ spec: { volumeSnapshotRef: ref } }) => `${ref.namespace}/${ref.name}`,
    ),
    ageColumn,
  ],
  strategy: {
    validate: ({ spec }, old) => [
      ...sourceCauses(spec.source, old?.spec.source, 'volumeHandle and snapshotHandle'),
      ...(old ? [] : referenceCauses(spec)),
    ],
  },
});

function referenceCauses({ volumeSnapshotRef }: VolumeSnapshotContent['spec']): Cause[] {
  return (['namespace', 'name'] as const)
    .filter((field) => !volumeSnapshotRef[field])
    .map((field) => requiredValue(`spec.volumeSnapshotRef.${field}`));
}
