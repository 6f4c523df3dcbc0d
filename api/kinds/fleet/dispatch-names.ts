/** Names for jobs that run in member clusters, which clients can use without loading the schemas. */

import { jsonAnnotation } from '../../meta/json-annotation.ts';
import type { KubeObject } from '../../meta/object-meta.ts';

/** The annotation that gives a batch/v1 Job a placement, in JSON. */
export const placementAnnotation = 'gantry.dev/placement';

/** The finalizer that keeps a job at the hub until its copy in the member is gone. */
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
