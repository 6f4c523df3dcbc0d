/** Names for jobs that run in member clusters, which clients can use without loading the schemas. */

import { jsonAnnotation } from '../../meta/json-annotation.ts';
import type { KubeObject } from '../../meta/object-meta.ts';

/** Annotation on Job of `batch/v1`, set by users. Says in which member clusters the job may run, as JSON. */
export const placementAnnotation = 'gantry.dev/placement';

/** Finalizer on jobs with a placement, set by the hub. Keeps the job until its copy in the member cluster is gone. */
export const dispatchFinalizer = 'gantry.dev/member-copy';

/** The fields of a job's spec whose changes the hub forwards to the copy. */
export const forwardedFields = [
  'suspend',
  'parallelism',
  'completions',
  'backoffLimit',
  'maxFailedIndexes',
  'activeDeadlineSeconds',
] as const;

/** Returns the parsed annotation, or its text if it is not JSON. */
export function annotatedPlacement(job: KubeObject): unknown {
  return jsonAnnotation(job, placementAnnotation);
}
