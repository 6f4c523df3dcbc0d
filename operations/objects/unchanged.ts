/** Whether a write has changed anything, by the object as it was read before and as the write gave it back. */
import { isDeepStrictEqual } from 'node:util';
import type { AnyObject, KubeObject } from '../../api/meta/object-meta.ts';
import type { Patch } from '../../client/client.ts';

/** Another resourceVersion says little: a controller may have written the status in between. */
export function isUnchanged(before: KubeObject, after: KubeObject, patch: Patch): boolean {
  if (before.metadata.resourceVersion === after.metadata.resourceVersion) return true;
  return !mayTouchStatus(patch) && isDeepStrictEqual(apartFromStatus(before), apartFromStatus(after));
}

/** Then nobody can tell who has changed it. */
function mayTouchStatus(patch: Patch): boolean {
  return patch.type === 'json' || 'status' in patch.body;
}

function apartFromStatus(object: KubeObject): unknown {
  const { status: _status, metadata, ...rest } = object as AnyObject;
  const { resourceVersion: _version, managedFields = [], ...own } = metadata;
  return [rest, own, managedFields.filter(({ subresource }) => subresource !== 'status')];
}
