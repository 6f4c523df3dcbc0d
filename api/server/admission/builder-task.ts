/** Lets a user give a build's task only those permissions on stored images that the user has. */
import { builtImagesAnnotation } from '../../kinds/images/builder-task.ts';
import { names } from '../../kinds/names.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { requireAuthorized } from '../access/authorize.ts';
import { builderPermissions } from '../access/builder-rules.ts';
import type { Call } from '../call.ts';

/** Throws ApiError Forbidden. */
export function admitBuilder({ user, backend }: Call, { metadata }: AnyObject, old?: AnyObject): void {
  const annotation = metadata.annotations?.[builtImagesAnnotation];
  if (annotation === undefined || annotation === old?.metadata.annotations?.[builtImagesAnnotation]) return;
  const { group, plural: resource } = names.StoredImage;
  for (const permission of builderPermissions(annotation))
    requireAuthorized(
      { user, group, resource, namespace: metadata.namespace, ...permission },
      backend.grants,
    );
}
