/** Annotations that ask for behavior that Docker has and Kubernetes lacks (docs/design/0079). */

/** On a task: replaces the USER of its images, so unlike `runAsUser` it can be a name. */
export const userAnnotation = 'compose.gantry.dev/user';

/** On a task: the volumes, separated by commas, that get the image's files at their mount path if they are empty. */
export const populateAnnotation = 'compose.gantry.dev/populate-volumes';

/** On a task: how long its startup probe may fail before that counts as a problem. The container keeps running. */
export const unhealthyAfterAnnotation = 'compose.gantry.dev/unhealthy-after-seconds';

/**
 * On a headless Service: its host name in the Compose file, which may contain `_` and `.`. That name resolves to
 * the starting tasks while none is ready.
 */
export const hostAnnotation = 'compose.gantry.dev/host';

/** Returns the object name for a name in a Compose file: `my_db` becomes `my-db`. */
export function composeObjectName(name: string): string {
  return (name.toLowerCase().match(/[a-z0-9]+/g) ?? []).join('-');
}
