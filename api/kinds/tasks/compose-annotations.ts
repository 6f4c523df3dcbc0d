/** Annotations that ask for behavior that Docker has and Kubernetes lacks (docs/design/0079). */

/** Annotation on Task, set by the Compose converter. Replaces the USER of its images, and can be a name. */
export const userAnnotation = 'compose.gantry.dev/user';

/**
 * Annotation on Task, set by the Compose converter. The volumes, separated by commas, that get the image's files at
 * their mount path if they are empty.
 */
export const populateAnnotation = 'compose.gantry.dev/populate-volumes';

/**
 * Annotation on Task, set by the Compose converter. How long the startup probe may fail before that counts as a
 * problem. The container keeps running.
 */
export const unhealthyAfterAnnotation = 'compose.gantry.dev/unhealthy-after-seconds';

/**
 * Annotation on a headless Service, set by the Compose converter. The host name in the Compose file, which may
 * contain `_` and `.`. That name resolves to the starting tasks while none is ready.
 */
export const hostAnnotation = 'compose.gantry.dev/host';

/** Returns the object name for a name in a Compose file: `my_db` becomes `my-db`. */
export function composeObjectName(name: string): string {
  return (name.toLowerCase().match(/[a-z0-9]+/g) ?? []).join('-');
}
