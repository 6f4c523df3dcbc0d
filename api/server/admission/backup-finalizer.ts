/**
 * Keeps a deleted VolumeBackup until its data has been removed from the backup target. Without the object, no quota
 * would count that data, and nothing would ever delete it.
 */
import { backupFinalizer } from '../../kinds/backups/backup-names.ts';
import { forbidden } from '../../kinds/causes.ts';
import { names } from '../../kinds/names.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { authorize } from '../access/authorize.ts';
import type { Call } from '../call.ts';
import { invalidError } from '../schema/field-errors.ts';
import { componentNames } from '../user.ts';

const isHeld = ({ metadata }: AnyObject): boolean => metadata.finalizers?.includes(backupFinalizer) ?? false;

/** Throws ApiError Invalid unless the user who removes the finalizer administers the backup's target. */
export function admitBackupFinalizer(
  { user, served, backend }: Call,
  backup: AnyObject,
  old: AnyObject,
): void {
  if (!isHeld(old) || isHeld(backup) || user.name === componentNames.controllers) return;
  const name = String(old.spec?.['targetName']);
  const { group, plural: resource } = names.BackupTarget;
  if (authorize({ user, group, resource, verb: 'update', name }, backend.grants).allowed) return;
  const why = `removing ${backupFinalizer} would leave the backup's data in BackupTarget "${name}"; wait until the data is deleted, or ask a user who may update that target`;
  throw invalidError(served.kind, backup.metadata.name, [forbidden('metadata.finalizers', why)]);
}
