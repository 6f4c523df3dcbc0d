/** The annotations with which a Deployment sets fields of its Gantry Job that Kubernetes does not have. */
import type { KubeObject } from '../../meta/object-meta.ts';

/** Annotation on Deployment, set by users. A staged release, as JSON in the format of a Job's `spec.update.release`. */
export const releaseAnnotation = 'gantry.dev/release';
/** Annotation on Deployment, set by users. Surplus replicas, as JSON in the format of a Job's `spec.surplus`. */
export const surplusAnnotation = 'gantry.dev/surplus';
/** Annotation on Deployment, set by users. `InPlace` or `Replace` (the default): how its pods are resized. */
export const resizeAnnotation = 'gantry.dev/resize';

export function resizesInPlace({ metadata }: KubeObject): boolean {
  return metadata.annotations?.[resizeAnnotation] === 'InPlace';
}
