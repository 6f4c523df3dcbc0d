/**
 * VolumeRestore: replaces the data of an existing PersistentVolumeClaim with a backup.
 *
 *   Pending ──▶ Restoring (into a new volume) ──▶ Switching (tasks stop) ──▶ Completed; or Failed
 */
import type { Static } from 'typebox';
import { ageColumn, defineKind, nameColumn, textColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import {
  conditionsShape,
  describedObject,
  objectShape,
  oneOf,
  optional,
  quantity,
  text,
  time,
  withDefault,
} from '../shapes.ts';
import { conditionColumn, fixedSpecCauses, nameCauses } from './backup-fields.ts';

const specShape = describedObject('What to restore. The spec is immutable.', {
  claimName: text('The PersistentVolumeClaim whose data is replaced, in the same namespace.'),
  backupName: text('The VolumeBackup to restore, in the same namespace.'),
  nodeName: optional(
    text(
      "The node on which the new volume is created. Defaults to the node of the present volume or, if that is unavailable or full, to another node that suits the claim's tasks.",
    ),
  ),
  storage: optional(
    quantity(
      "The size of the new volume, if it must be larger than the claim's request. Defaults to that request or, if the backup's files need more, to a size that holds them.",
    ),
  ),
});

const statusShape = describedObject('The progress of the restore.', {
  phase: withDefault(
    oneOf(
      ['Pending', 'Restoring', 'Switching', 'Completed', 'Failed'],
      'The progress of the restore. The claim keeps its present data until the phase is Completed. The Complete condition explains the phase.',
    ),
    'Pending',
  ),
  completionTime: optional(time('When the restore completed or failed.')),
  conditions: optional(conditionsShape),
});

const description =
  "Replaces the data of a PersistentVolumeClaim with a backup. Gantry restores into a new volume, stops the claim's tasks, and then switches the claim to that volume. Deleting an unfinished VolumeRestore cancels it.";

const restoreShape = objectShape(names.VolumeRestore, description, {
  spec: specShape,
  status: withDefault(statusShape, {}),
});

export type VolumeRestore = Static<typeof restoreShape>;

export const volumeRestoreKind = defineKind<VolumeRestore>({
  ...names.VolumeRestore,
  schema: restoreShape,
  columns: [
    nameColumn,
    textColumn('Claim', 'The claim.', ({ spec }) => spec.claimName),
    textColumn('Backup', 'The backup.', ({ spec }) => spec.backupName),
    textColumn('Status', 'The phase.', ({ status }) => status.phase),
    conditionColumn('Reason', 'Complete', 'reason'),
    ageColumn,
    conditionColumn('Message', 'Complete', 'message'),
  ],
  strategy: {
    validate: (restore, old) => [
      ...nameCauses(restore.spec.claimName, 'spec.claimName'),
      ...nameCauses(restore.spec.backupName, 'spec.backupName'),
      ...nameCauses(restore.spec.nodeName, 'spec.nodeName'),
      ...fixedSpecCauses(restore, old),
    ],
  },
});
