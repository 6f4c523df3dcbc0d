/** Determines whether a patch changed an object, by comparing the object before and after the write. */
import { isDeepStrictEqual } from 'node:util';
import type { AnyObject, KubeObject } from '../../api/meta/object-meta.ts';
import type { Patch } from '../../client/client.ts';

/**
 * Returns whether the patch was a no-op. A new resourceVersion alone is not a change, because a controller
 * may have updated the status concurrently.
 */
export function isUnchanged(before: KubeObject, after: KubeObject, patch: Patch): boolean {
  if (before.metadata.resourceVersion === after.metadata.resourceVersion) return true;
  return !mayTouchStatus(patch) && isDeepStrictEqual(apartFromStatus(before), apartFromStatus(after));
}

/** Like `isUnchanged`, for the result of a dry run, which keeps its resourceVersion even if it differs. */
export function wouldBeUnchanged(before: KubeObject, after: KubeObject, patch: Patch): boolean {
  if (mayTouchStatus(patch)) return isDeepStrictEqual(before, after);
  return isDeepStrictEqual(apartFromStatus(before), apartFromStatus(after));
}

/**
 * Returns whether the patch could modify the object's status. If not, the caller can attribute any status
 * change to a concurrent update, such as one by a controller.
 */
function mayTouchStatus(patch: Patch): boolean {
  return patch.type === 'json' || 'status' in patch.body;
}

function apartFromStatus(object: KubeObject): unknown {
  const { status: _status, metadata, ...rest } = object as AnyObject;
  const { resourceVersion: _version, managedFields = [], ...own } = metadata;
  return [rest, own, managedFields.filter(({ subresource }) => subresource !== 'status')];
}
