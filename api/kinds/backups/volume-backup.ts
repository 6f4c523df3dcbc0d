/**
 * VolumeBackup: one backup of one PersistentVolumeClaim.
 *
 *   Pending ──▶ Preparing (the before hook runs) ──▶ Running ──▶ Completed; or Failed, from any of these
 */
import type { Static } from 'typebox';
import { keepFinalizer } from '../../meta/object-meta.ts';
import { formatMebibytes } from '../../meta/quantity.ts';
import { ageColumn, type Column, defineKind, nameColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import {
  closedObject,
  conditionsShape,
  count,
  objectShape,
  oneOf,
  optional,
  quantity,
  text,
  time,
  withDefault,
} from '../shapes.ts';
import { accessModesShape } from '../tasks/claim-spec.ts';
import {
  backupSettings,
  conditionColumn,
  fixedSpecCauses,
  nameCauses,
  settingsCauses,
} from './backup-fields.ts';
import { backupFinalizer } from './backup-names.ts';

const bytes = (description: string) => optional(count(description, { maximum: Number.MAX_SAFE_INTEGER }));

const specShape = closedObject(
  { claimName: text('The PersistentVolumeClaim to back up, in the same namespace.'), ...backupSettings },
  { description: 'What to back up, and where. The spec is immutable.' },
);

const statusShape = closedObject(
  {
    phase: withDefault(
      oneOf(
        ['Pending', 'Preparing', 'Running', 'Completed', 'Failed'],
        'The progress of the backup. Only a Completed backup can be restored. The Ready condition explains the phase.',
      ),
      'Pending',
    ),
    startTime: optional(time('When the backup started to read the volume.')),
    completionTime: optional(time('When the backup completed or failed.')),
    sizeBytes: bytes('The total size of the files in the backup.'),
    addedBytes: bytes('The amount of new data that the backup sent to the target, before compression.'),
    verifiedPercent: optional(
      count("The share of the claim's stored data that was read back and found intact after the backup."),
    ),
    snapshotId: optional(text('The ID of the restic snapshot, for use with restic itself.')),
    claim: optional(
      closedObject(
        {
          storage: quantity('The size that the claim requested.'),
          accessModes: accessModesShape,
          storageClassName: optional(text('The StorageClass of the claim.')),
        },
        { description: 'The settings of the claim at the time of the backup, as defaults for a restore.' },
      ),
    ),
    hookTask: optional(text('The task in which the hooks run. It is cleared once the after hook has run.')),
    conditions: optional(conditionsShape),
  },
  { description: 'The progress and the result of the backup.' },
);

const description =
  'An incremental, encrypted backup of one PersistentVolumeClaim. Deleting it deletes its data from the target.';

const backupShape = objectShape(
  names.VolumeBackup,
  { spec: specShape, status: withDefault(statusShape, {}) },
  description,
);

export type VolumeBackup = Static<typeof backupShape>;

const sizeColumn = (name: string, field: 'sizeBytes' | 'addedBytes'): Column<VolumeBackup> => ({
  name,
  type: 'string',
  description: `The value of status.${field}.`,
  cell: ({ status: { [field]: size } }) => (size === undefined ? '' : formatMebibytes(size)),
});

export const volumeBackupKind = defineKind<VolumeBackup>({
  ...names.VolumeBackup,
  description,
  schema: backupShape,
  statusSubresource: true,
  selectableFields: { 'spec.claimName': ({ spec }) => spec.claimName },
  columns: [
    nameColumn,
    { name: 'Claim', type: 'string', description: 'The claim.', cell: ({ spec }) => spec.claimName },
    {
      name: 'Status',
      type: 'string',
      description: 'The phase of the backup, or Terminating if it is being deleted.',
      cell: ({ metadata, status }) => (metadata.deletionTimestamp ? 'Terminating' : status.phase),
    },
    conditionColumn('Reason', 'Ready', 'reason'),
    sizeColumn('Size', 'sizeBytes'),
    sizeColumn('Added', 'addedBytes'),
    ageColumn,
    conditionColumn('Message', 'Ready', 'message'),
  ],
  strategy: {
    applyDefaults: ({ metadata }) => keepFinalizer(metadata, backupFinalizer),
    validate: (backup, old) => [
      ...nameCauses(backup.spec.claimName, 'spec.claimName'),
      ...settingsCauses(backup.spec),
      ...fixedSpecCauses(backup, old),
    ],
  },
});
