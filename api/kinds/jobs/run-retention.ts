/** Finds the earlier specs under which controllers delete finished jobs or workflows sooner. Pure functions. */
import type { AnyObject } from '../../meta/object-meta.ts';

const limits = ['ttlSecondsAfterFinished', 'successfulJobsHistoryLimit', 'failedJobsHistoryLimit'];

/** Returns the path of a limit on finished runs that is lower in `next`, if there is one. */
export function loweredRunLimit(present: AnyObject | undefined, next: AnyObject): string | undefined {
  const limitOf = ({ spec }: AnyObject, field: string): number => Number(spec?.[field] ?? Infinity);
  const field = present && limits.find((one) => limitOf(next, one) < limitOf(present, one));
  return field && `spec.${field}`;
}

export function loweredRunLimitNote(present: AnyObject | undefined, next: AnyObject): string | undefined {
  const field = loweredRunLimit(present, next);
  return (
    field &&
    `the earlier ${field} deletes finished runs sooner, with their ephemeral volumes and any artifacts that have reclaimPolicy: Delete`
  );
}
