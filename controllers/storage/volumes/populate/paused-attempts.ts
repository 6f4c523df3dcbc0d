/**
 * Limits the attempts of a copy that pauses the tasks that use the source volume. A persistent error, such as a
 * large file that changes all the time, would otherwise pause a database twice a minute forever. The attempts are
 * recorded on the volume that is being filled, where tenants cannot reset them. Pure functions.
 */
import type { PersistentVolume, Task } from '../../../../api/kinds/resources.ts';

/**
 * Annotation on PersistentVolume, set by the storage controllers. The UIDs of the tasks that have failed to fill
 * the volume.
 *
 * Unlike a count, a UID can safely be recorded twice.
 */
export const failedCopiesAnnotation = 'gantry.dev/failed-copies';
/**
 * Annotation on PersistentVolume, set by the storage controllers. Why the last attempt to fill the volume failed,
 * once no attempt is left.
 */
const lastFailureAnnotation = 'gantry.dev/copy-abandoned';

const maxAttempts = 3;

/** Returns the annotations that record a failed task, or undefined if there is nothing new to record. */
export function failureAnnotations(
  { metadata: { annotations = {} } }: PersistentVolume,
  { metadata: { uid = '' }, spec }: Task,
  cause: string,
): Record<string, string> | undefined {
  const earlier = annotations[failedCopiesAnnotation]?.split(',') ?? [];
  const pauses = spec.volumes?.some(({ persistentVolume }) => persistentVolume?.pointInTime);
  if (!pauses || earlier.includes(uid)) return undefined;
  const failed = [...earlier, uid];
  return {
    [failedCopiesAnnotation]: failed.join(),
    ...(failed.length >= maxAttempts ? { [lastFailureAnnotation]: cause } : {}),
  };
}

/** Returns the message for a copy that has no attempt left, or undefined if it may be repeated. */
export function whyAbandoned({ metadata }: PersistentVolume): string | undefined {
  const cause = metadata.annotations?.[lastFailureAnnotation];
  if (cause === undefined) return undefined;
  return `the copy failed ${maxAttempts} times and will not be repeated, because each attempt pauses the tasks that write to the source; fix the cause, then delete this object and create it again: ${cause}`;
}
