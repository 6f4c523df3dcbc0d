/**
 * The labels and annotations that identify workload revisions. This file is separate from the kind
 * definitions, so that clients need not load their schemas.
 */

/** The annotation that holds the revision number of a Deployment and its ReplicaSets. */
export const revisionAnnotation = 'deployment.kubernetes.io/revision';

/** The label that links pods to their ReplicaSet by a hash of the template. */
export const podHashLabel = 'pod-template-hash';

/** The annotation in which users describe the change that produced a revision. */
export const changeCauseAnnotation = 'kubernetes.io/change-cause';
