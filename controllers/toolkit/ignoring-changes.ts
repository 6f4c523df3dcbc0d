/**
 * Runs a write that is based on cached data, and ignores Conflict and NotFound. If the object has changed or
 * been deleted, its watch event triggers another reconcile.
 */
import { hasReason } from '../../api/meta/api-error.ts';

export async function ignoringChanges(write: () => Promise<unknown>): Promise<undefined> {
  await isWritten(write);
}

/**
 * Runs the write and returns whether it succeeded. Returns false on a Conflict or NotFound error, and
 * rethrows any other error.
 */
export async function isWritten(write: () => Promise<unknown>): Promise<boolean> {
  try {
    await write();
    return true;
  } catch (error) {
    if (!hasReason(error, 'Conflict', 'NotFound')) throw error;
    return false;
  }
}

/**
 * Returns whether the API server rejected a write as invalid or forbidden. Retrying such a write may never
 * succeed. The error concerns only one object, so the caller must not let it block work on other objects.
 */
export function isApiRejection(error: unknown): boolean {
  return hasReason(error, 'Invalid', 'Forbidden', 'BadRequest');
}
