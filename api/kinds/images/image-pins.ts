/**
 * An annotation that tells a task's node which of the task's images are in the cluster's registry. Only the API
 * server writes it (api/server/admission/stored-images.ts). Pure functions.
 */
import { isJsonObject } from '../../../lib/json.ts';

/**
 * Annotation on Task, set by the API server. A JSON object that maps each image reference of the spec to the
 * version of the stored image that it runs.
 */
export const imagePinsAnnotation = 'gantry.dev/stored-images';

export interface ImagePin {
  /** A node lets only tasks of this namespace use its copy of the image. */
  namespaceUid: string;
  /** Unset if the namespace stores images of this name, but not the requested version. */
  digest?: string;
}

export function imagePinsOf({
  annotations,
}: {
  annotations?: Readonly<Record<string, string>>;
}): Map<string, ImagePin> {
  const text = annotations?.[imagePinsAnnotation];
  if (text === undefined) return new Map();
  try {
    return new Map(Object.entries<ImagePin>(JSON.parse(text)).filter(([, pin]) => isJsonObject(pin)));
  } catch {
    // A user could write any text here under a release that did not know the annotation.
    return new Map();
  }
}
