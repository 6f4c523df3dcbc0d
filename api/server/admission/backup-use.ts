/**
 * The backup controllers run hooks in tasks, and replace the data of claims, with their own permissions. This
 * check requires that the author of such a request may do the same directly.
 */
import { isDeepStrictEqual } from 'node:util';
import { type KindNames, names } from '../../kinds/names.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { authorize } from '../access/authorize.ts';
import type { Call } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import { qualified } from '../objects/object-lifecycle.ts';

const kindsWithHooks = [names.VolumeBackup, names.VolumeBackupSchedule].map(kindId);

/** Throws ApiError Forbidden. Any change of the spec is checked, because it can lead a hook to other tasks. */
export function admitBackupUse({ user, served, backend }: Call, object: AnyObject, old?: AnyObject): void {
  const kind = kindId(served.kind);
  const { metadata, spec = {} } = object;
  const hasHooks = kindsWithHooks.includes(kind) && spec['hooks'] !== undefined;
  const isRestore = kind === kindId(names.VolumeRestore);
  if ((!hasHooks && !isRestore) || isDeepStrictEqual(spec, old?.spec)) return;
  const { namespace = '', name } = metadata;
  const may = ({ group, plural: resource }: KindNames, request: { verb: string; [key: string]: string }) =>
    authorize({ user, group, resource, namespace, ...request }, backend.grants).allowed;
  const refusal = (field: string, action: string, purpose: string): ApiError =>
    new ApiError(
      'Forbidden',
      `${qualified(served.kind)} ${JSON.stringify(name)} is forbidden: ${field}: user ${JSON.stringify(user.name)} cannot ${action} in namespace ${JSON.stringify(namespace)}, which is required to ${purpose}`,
      { group: served.kind.group, kind: served.kind.plural, name },
    );
  if (hasHooks && ![names.Task, names.Pod].some((one) => may(one, { verb: 'create', subresource: 'exec' })))
    throw refusal('spec.hooks', 'create tasks/exec or pods/exec', 'run hooks');
  const claim = String(spec['claimName']);
  if (isRestore && !may(names.PersistentVolumeClaim, { verb: 'delete', name: claim }))
    throw refusal('spec.claimName', `delete the claim ${JSON.stringify(claim)}`, 'replace its data');
}
