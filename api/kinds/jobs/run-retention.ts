/** Detects when going back to an earlier spec would delete finished jobs or workflows sooner. Pure functions. */
import type { AnyObject, KubeObject } from '../../meta/object-meta.ts';
import { artifactsFinalizer } from '../names.ts';

const limits = ['ttlSecondsAfterFinished', 'successfulJobsHistoryLimit', 'failedJobsHistoryLimit'];

/** Returns the TTL and history limit fields that are lower in `next` than in `present`. */
export function loweredRunLimits(present: AnyObject | undefined, next: AnyObject): string[] {
  const limitOf = ({ spec }: AnyObject, field: string): number => Number(spec?.[field] ?? Infinity);
  return limits.filter((one) => present && limitOf(next, one) < limitOf(present, one));
}

export function loweredRunLimitNote(present: AnyObject | undefined, next: AnyObject): string | undefined {
  const [field] = loweredRunLimits(present, next);
  return field && `the earlier spec.${field} deletes finished runs sooner, with their ephemeral volumes`;
}

/** Returns the UIDs of the objects whose limits can delete a workflow's artifacts: the workflow and its owners. */
export function artifactOwnerUids({ metadata }: KubeObject): (string | undefined)[] {
  if (!metadata.finalizers?.includes(artifactsFinalizer)) return [];
  return [metadata, ...(metadata.ownerReferences ?? [])].map(({ uid }) => uid);
}
