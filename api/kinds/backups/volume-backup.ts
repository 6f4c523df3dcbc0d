/**
 * VolumeBackup: one backup of one PersistentVolumeClaim.
 *
 *   Pending ──▶ Preparing (the before hook runs) ──▶ Running ──▶ Completed; or Failed, from any of these
 *   Unknown (restored or imported) ──▶ Completed; or Missing, if the target does not hold it
 */
import type { Static } from 'typebox';
import { causeIf } from '../../meta/api-error.ts';
import { keepFinalizer } from '../../meta/object-meta.ts';
import { formatMebibytes } from '../../meta/quantity.ts';
import { ageColumn, type Column, defineKind, nameColumn, phaseColumn, textColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import {
  conditionsShape,
  count,
  describedObject,
  flag,
  objectShape,
  oneOf,
  optional,
  quantity,
  stringMap,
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
import { backupFinalizer, directoryPattern } from './backup-names.ts';

const bytes = (description: string) => optional(count(description, { maximum: Number.MAX_SAFE_INTEGER }));

const claimShape = describedObject(
  'The claim at the time of the backup. A restore uses its settings as defaults.',
  {
    storage: quantity('The size that the claim requested.'),
    accessModes: accessModesShape,
    storageClassName: optional(text('The StorageClass of the claim.')),
    labels: optional(stringMap('The labels of the claim, unless they exceed 8 kB.')),
    uid: optional(text('The UID of the claim, which tells it from other claims that had the same name.')),
    volumeName: optional(text('The PersistentVolume that was read.')),
    encrypted: optional(
      flag(
        'Whether that volume was encrypted. If so, the backup can be restored only into an encrypted volume.',
      ),
    ),
    startedEmpty: optional(flag('Whether that volume was created for the claim without a data source.')),
  },
);

const restoreBytes = bytes(
  'The space that the files take when they are restored. It includes the holes of sparse files if restic is older than 0.15.',
);

const sourceShape = describedObject(
  "An existing backup to import instead of making a new one. Gantry never deletes its data. Setting this field requires permission to update the BackupTarget; 'gantry volume backup-target --import' sets it.",
  {
    directory: text("The directory in the target that has the claim's repository.", {
      pattern: directoryPattern,
      expected: 'the name and the UID of a namespace, separated by a dot',
    }),
    tag: text('The tag of the restic snapshot, which is the UID of the original VolumeBackup.', {
      pattern: '^[-a-z0-9]{1,36}$',
      expected: 'a UID',
    }),
    startTime: time('When the original backup started to read the volume.'),
    restoreBytes,
    claim: optional(claimShape),
  },
);

const specShape = describedObject('What to back up, and where. The spec is immutable.', {
  claimName: text('The PersistentVolumeClaim to back up, in the same namespace.'),
  ...backupSettings,
  source: optional(sourceShape),
});

const statusShape = describedObject('The progress and the result of the backup.', {
  phase: withDefault(
    oneOf(
      ['Pending', 'Preparing', 'Running', 'Completed', 'Failed', 'Unknown', 'Missing'],
      'The progress of the backup. Only a Completed backup can be restored. A restored or imported backup is Unknown until its target confirms it, and Missing if the target does not hold it. The Ready condition explains the phase.',
    ),
    'Pending',
  ),
  startTime: optional(time('When the backup started to read the volume.')),
  completionTime: optional(time('When the backup completed or failed.')),
  sizeBytes: bytes('The total size of the files in the backup.'),
  restoreBytes,
  addedBytes: bytes('The amount of new data that the backup sent to the target, before compression.'),
  repositoryBytes: bytes(
    'The space that all backups of the claim take in the target, which counts against the quota gantry.dev/backup-storage. Only the newest of them has this field.',
  ),
  verifiedPercent: optional(
    count("The share of the claim's stored data that was read back and found intact after the backup."),
  ),
  snapshotId: optional(text('The ID of the restic snapshot, for use with restic itself.')),
  claim: optional(claimShape),
  hookTask: optional(text('The task in which the hooks run. It is cleared once the after hook has run.')),
  conditions: optional(conditionsShape),
});

const description =
  'An incremental, encrypted backup of one PersistentVolumeClaim. Deleting it deletes its data from the target, unless it was imported.';

const backupShape = objectShape(names.VolumeBackup, description, {
  spec: specShape,
  status: withDefault(statusShape, {}),
});

export type VolumeBackup = Static<typeof backupShape>;

const sizeColumn = (name: string, field: 'sizeBytes' | 'addedBytes'): Column<VolumeBackup> =>
  textColumn(name, `The value of status.${field}.`, ({ status: { [field]: size } }) =>
    size === undefined ? '' : formatMebibytes(size),
  );

export const volumeBackupKind = defineKind<VolumeBackup>({
  ...names.VolumeBackup,
  schema: backupShape,
  selectableFields: { 'spec.claimName': ({ spec }) => spec.claimName },
  columns: [
    nameColumn,
    textColumn('Claim', 'The claim.', ({ spec }) => spec.claimName),
    phaseColumn('The phase of the backup, or Terminating if it is being deleted.'),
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
      ...causeIf(
        'spec.hooks',
        !!backup.spec.source && !!backup.spec.hooks && 'cannot be used with spec.source',
      ),
      ...fixedSpecCauses(backup, old),
    ],
  },
});
