/** VolumeSnapshot (snapshot.storage.k8s.io/v1): a user's request for a point-in-time copy of a claim's volume. */
import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { dnsSubdomainError } from '../../meta/names.ts';
import { ageColumn, defineKind, nameColumn, textColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import {
  choice,
  describedObject,
  objectShape,
  optional,
  quantities,
  quantity,
  text,
  time,
} from '../shapes.ts';
import { formerlyCustom, snapshotErrorShape, sourceCauses } from './snapshot-shapes.ts';

const description =
  "A VolumeSnapshot is a point-in-time copy of a claim's volume, from which new claims can be filled.";

const snapshotShape = objectShape(names.VolumeSnapshot, description, {
  spec: describedObject('The snapshot to take.', {
    source: describedObject('Where the data comes from. Set exactly one field.', {
      persistentVolumeClaimName: optional(text('The claim in this namespace to take a snapshot of.')),
      volumeSnapshotContentName: optional(
        text('An existing VolumeSnapshotContent that names this snapshot in its volumeSnapshotRef.'),
      ),
    }),
    volumeSnapshotClassName: optional(
      text("The VolumeSnapshotClass. Defaults to the default class of the volume's driver."),
    ),
  }),
  status: optional(
    describedObject('The state of the snapshot.', {
      boundVolumeSnapshotContentName: optional(text('The VolumeSnapshotContent that holds the data.')),
      creationTime: optional(time('When the snapshot was taken. Later writes are not in it.')),
      readyToUse: optional(choice('Whether claims can be filled from the snapshot.')),
      restoreSize: optional(quantity('The smallest size that a claim filled from the snapshot may request.')),
      error: optional(snapshotErrorShape),
      volumeGroupSnapshotName: optional(
        text(
          'The group snapshot that this snapshot is part of. Gantry stores this field but does not use it.',
        ),
      ),
      quotaUsage: optional(
        quantities(
          "What a local snapshot counts against the namespace's ResourceQuotas, by quota resource name.",
        ),
      ),
    }),
  ),
});

export type VolumeSnapshot = Static<typeof snapshotShape>;

const column = (name: string, about: string, cell: (snapshot: VolumeSnapshot) => string | undefined) =>
  textColumn(name, about, (snapshot: VolumeSnapshot) => cell(snapshot) ?? '');

export const volumeSnapshotKind = defineKind<VolumeSnapshot>({
  ...names.VolumeSnapshot,
  ...formerlyCustom,
  schema: snapshotShape,
  columns: [
    nameColumn,
    column(
      'ReadyToUse',
      'Whether the snapshot can be restored to a new claim.',
      ({ status }) => `${status?.readyToUse ?? false}`,
    ),
    column(
      'SourcePVC',
      'The claim that it was taken of.',
      ({ spec }) => spec.source.persistentVolumeClaimName,
    ),
    column('RestoreSize', 'The smallest claim that it can fill.', ({ status }) => status?.restoreSize),
    column('SnapshotClass', 'The VolumeSnapshotClass.', ({ spec }) => spec.volumeSnapshotClassName),
    column(
      'SnapshotContent',
      'The VolumeSnapshotContent.',
      ({ status }) => status?.boundVolumeSnapshotContentName,
    ),
    ageColumn,
    { ...column('Error', 'The latest error.', ({ status }) => status?.error?.message), priority: 1 },
  ],
  strategy: {
    hasStateAnnotations: true,
    validate: ({ spec }, old) => [
      ...sourceCauses(
        spec.source,
        old?.spec.source,
        'persistentVolumeClaimName and volumeSnapshotContentName',
      ),
      ...(old ? [] : nameCauses(spec)),
    ],
  },
});

function nameCauses({ source, volumeSnapshotClassName }: VolumeSnapshot['spec']): Cause[] {
  const named = {
    'spec.source.persistentVolumeClaimName': source.persistentVolumeClaimName,
    'spec.source.volumeSnapshotContentName': source.volumeSnapshotContentName,
    'spec.volumeSnapshotClassName': volumeSnapshotClassName,
  };
  return Object.entries(named).flatMap(([field, name]) => {
    const message = name === undefined ? undefined : dnsSubdomainError(name);
    return message === undefined ? [] : [{ field, message }];
  });
}
