/** Reads an object that may not exist. */
import { hasReason } from '../api/meta/api-error.ts';
import type { KubeObject } from '../api/meta/object-meta.ts';

/** Returns the object, or undefined if the API server responds with NotFound. */
export async function found<T extends KubeObject>(get: () => Promise<T>): Promise<T | undefined> {
  try {
    return await get();
  } catch (error) {
    if (hasReason(error, 'NotFound')) return undefined;
    throw error;
  }
}
