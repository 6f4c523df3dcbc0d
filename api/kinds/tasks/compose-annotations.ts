/** Annotations that ask for behavior that Docker has and Kubernetes lacks (docs/design/0079). */

/** Label on the objects of a Compose project, set by the Compose converter. The name of the project. */
export const projectLabel = 'compose.gantry.dev/project';

/** Annotation on Task, set by the Compose converter. Replaces the USER of its images, and can be a name. */
export const userAnnotation = 'compose.gantry.dev/user';

/**
 * Annotation on Task, set by the Compose converter. The volumes, separated by commas, that get the image's files at
 * their mount path if they are empty.
 */
export const populateAnnotation = 'compose.gantry.dev/populate-volumes';

/**
 * Annotation on Task, set by the Compose converter. The ConfigMap and Secret volumes, separated by commas, of which
 * the container gets a copy that its user owns, and that is writable unless the mount is read-only.
 */
export const copyAnnotation = 'compose.gantry.dev/copy-volumes';

/**
 * Annotation on Task, set by the Compose converter. If `true`, hostPath volumes are paths of the machine, even where
 * a node of a local cluster has a directory of its own, such as /var/log.
 */
export const machinePathsAnnotation = 'compose.gantry.dev/machine-paths';

/** Annotation on Task, set by `gantry up --watch`. If `true`, a container keeps its changed files when it restarts. */
export const keepFilesAnnotation = 'compose.gantry.dev/keep-files';

/** Annotation on Task, set by `gantry up --watch`. The agent restarts a container whose restart count is this number. */
export const restartAnnotation = 'compose.gantry.dev/restart';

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

/**
 * Label on the objects of a Compose service, set by the Compose converter. The name of the service. Claims do not
 * have this label, because they outlive the services.
 */
export const serviceLabel = 'compose.gantry.dev/service';

/** Returns the object name for a name in a Compose file: `my_db` becomes `my-db`. */
export function composeObjectName(name: string): string {
  return (name.toLowerCase().match(/[a-z0-9]+/g) ?? []).join('-');
}
