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

/**
 * Returns the parsed value of an annotation. Text that is not JSON is returned as it is, so that the validation
 * of the job reports it.
 */
export function jsonAnnotation({ metadata }: KubeObject, name: string): unknown {
  const text = metadata.annotations?.[name];
  try {
    return text === undefined ? undefined : JSON.parse(text);
  } catch {
    return text;
  }
}
