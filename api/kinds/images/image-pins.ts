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
  /** The UID of the image's namespace. A node lets only tasks of that namespace use its copy of the image. */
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
    // Gantry versions that predate the annotation let users write any text in it.
    return new Map();
  }
}
