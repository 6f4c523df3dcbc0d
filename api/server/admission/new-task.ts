/** Refuses the fields that a new task may not set, and fills in its priority and the defaults of its account. */

import { copyJson } from '../../../lib/json.ts';
import { forbidden } from '../../kinds/causes.ts';
import { defaultAccount, names, systemNamespace } from '../../kinds/names.ts';
import type { ServiceAccount } from '../../kinds/resources.ts';
import { ephemeralOnCreate } from '../../kinds/tasks/task-ephemeral.ts';
import type { Volume } from '../../kinds/tasks/task-volumes.ts';
import { referenceOf } from '../../kinds/tasks/volume-references.ts';
import { inlineSourcesOf } from '../../kinds/tasks/volume-types/volume-types.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { authorize } from '../access/authorize.ts';
import type { Call } from '../call.ts';
import { invalidError } from '../schema/field-errors.ts';
import { componentNames } from '../user.ts';
import { lacksAccount } from './pod-defaults.ts';
import { assignPriority } from './task-priority.ts';

/**
 * Admission reads image tags and accounts from the cache, which must show a write to another API server. The
 * controllers need not wait for images, because they act on later changes that they saw in the same cache.
 */
export function awaitTaskReferences(call: Call, draft: AnyObject): Promise<unknown> | undefined {
  const { cache } = call.backend;
  const mayUseNewImage =
    call.user.name !== componentNames.controllers && cache.kind(names.StoredImage).size > 0;
  return mayUseNewImage || lacksAccount(call, draft) ? cache.waitUntilCurrent() : undefined;
}

/** Throws ApiError Invalid or Forbidden. */
export function admitNewTask(call: Call, task: AnyObject): void {
  const { served } = call;
  refuseEphemeral(call, task);
  const spec = (task.spec ??= {});
  for (const field of ['nodeName', 'devices', 'claimPaths', 'claimVolumes', 'unit', 'lent']) {
    if (spec[field] === undefined || (field === 'nodeName' && mayBind(call, task))) continue;
    throw invalidError(served.kind, task.metadata.name, [
      forbidden(`spec.${field}`, 'cannot be set on create; it is set when the task is bound to a node'),
    ]);
  }
  refuseDirectVolumes(call, task);
  assignPriority(call, task);
  admitAccount(call, task);
}

function refuseEphemeral({ served }: Call, { metadata, spec }: AnyObject): void {
  if ((spec?.['ephemeralContainers'] as unknown[] | undefined)?.length)
    throw invalidError(served.kind, metadata.name, [ephemeralOnCreate]);
}

/** Refuses to mount a PersistentVolume by name outside kube-system, as the task could read any namespace's data. */
function refuseDirectVolumes({ served }: Call, { metadata, spec }: AnyObject): void {
  const volumes = (spec?.['volumes'] ?? []) as Volume[];
  const index = volumes.findIndex((volume) => referenceOf(volume, 'PersistentVolume'));
  if (index < 0 || metadata.namespace === systemNamespace) return;
  const message = `Forbidden: only tasks in ${systemNamespace} may mount a PersistentVolume by name; use persistentVolumeClaim`;
  const field = `spec.volumes[${index}].${inlineSourcesOf(volumes[index]!)[0]?.name}`;
  throw invalidError(served.kind, metadata.name, [{ field, message, reason: 'FieldValueForbidden' }]);
}

function mayBind({ user, backend }: Call, { metadata }: AnyObject): boolean {
  const { group, plural: resource } = names.Task;
  const requested = {
    verb: 'create',
    group,
    resource,
    subresource: 'binding',
    namespace: metadata.namespace ?? '',
  };
  return authorize({ user, ...requested }, backend.grants).allowed;
}

function asAccount(object: AnyObject): Partial<ServiceAccount> {
  return object;
}

/** Defaults the task's `imagePullSecrets` and `automountServiceAccountToken` from its ServiceAccount. */
function admitAccount({ backend }: Call, { metadata, spec = {} }: AnyObject): void {
  const name = spec['serviceAccountName'];
  const key = `${metadata.namespace}/${name ?? defaultAccount}`;
  const account = backend.cache.kind(names.ServiceAccount).get(key)?.fact(asAccount) ?? {};
  const { automountServiceAccountToken: mounts, imagePullSecrets = [] } = account;
  const requested = spec['imagePullSecrets'] as unknown[] | undefined;
  if (!requested?.length && imagePullSecrets.length > 0)
    spec['imagePullSecrets'] = copyJson(imagePullSecrets);
  if (name !== undefined && mounts === false) spec['automountServiceAccountToken'] ??= false;
}
