/**
 * The backup controllers run hooks in tasks, replace the data of claims, and read any directory of a target, with
 * their own permissions. This check requires that the author of such a request may do the same directly.
 */
import { isDeepStrictEqual } from 'node:util';
import { type KindNames, names } from '../../kinds/names.ts';
import type { ApiError } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { authorize } from '../access/authorize.ts';
import type { Call } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import { forbiddenWrite } from '../objects/object-lifecycle.ts';

/** Throws ApiError Forbidden. Checks every change of the spec, because a change can make a hook run in other tasks. */
export function admitBackupUse({ user, served, backend }: Call, object: AnyObject, old?: AnyObject): void {
  const kind = kindId(served.kind);
  const { metadata, spec = {} } = object;
  const isRestore = kind === kindId(names.VolumeRestore);
  const hasHooks = !isRestore && spec['hooks'] !== undefined;
  const isImport = kind === kindId(names.VolumeBackup) && spec['source'] !== undefined;
  if ((!hasHooks && !isRestore && !isImport) || isDeepStrictEqual(spec, old?.spec)) return;
  const { namespace = '', name } = metadata;
  const may = ({ group, plural: resource }: KindNames, request: { verb: string; [key: string]: string }) =>
    authorize({ user, group, resource, namespace, ...request }, backend.grants).allowed;
  const refusal = (
    field: string,
    action: string,
    purpose: string,
    scope = `in namespace ${JSON.stringify(namespace)}`,
  ): ApiError =>
    forbiddenWrite(served.kind, name, {
      why: `${field}: user ${JSON.stringify(user.name)} cannot ${action} ${scope}, which is required to ${purpose}`,
    });
  if (hasHooks && ![names.Task, names.Pod].some((one) => may(one, { verb: 'create', subresource: 'exec' })))
    throw refusal('spec.hooks', 'create tasks/exec or pods/exec', 'run hooks');
  // Importing requires `update` on the BackupTarget. Check it at the cluster scope, so that no RoleBinding grants it.
  const target = String(spec['targetName']);
  const { group, plural: resource } = names.BackupTarget;
  if (isImport && !authorize({ user, group, resource, verb: 'update', name: target }, backend.grants).allowed)
    throw refusal(
      'spec.source',
      `update the BackupTarget ${JSON.stringify(target)}`,
      'import a backup',
      'at the cluster scope',
    );
  const claim = String(spec['claimName']);
  if (isRestore && !may(names.PersistentVolumeClaim, { verb: 'delete', name: claim }))
    throw refusal('spec.claimName', `delete the claim ${JSON.stringify(claim)}`, 'replace its data');
}
