/** The annotations with which a Deployment sets fields of its Gantry Job that Kubernetes does not have. */
import type { KubeObject } from '../../meta/object-meta.ts';

/** Holds `spec.update.release` as JSON. */
export const releaseAnnotation = 'gantry.dev/release';
/** Holds `spec.surplus` as JSON. */
export const surplusAnnotation = 'gantry.dev/surplus';
/** Holds `spec.update.resize`. For a Deployment, the default is Replace. */
export const resizeAnnotation = 'gantry.dev/resize';

export function resizesInPlace({ metadata }: KubeObject): boolean {
  return metadata.annotations?.[resizeAnnotation] === 'InPlace';
}
