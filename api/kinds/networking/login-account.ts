/** How the dashboard logs a user in to the program behind an Ingress (design 0122). Loads no schema. */

/**
 * Annotation on Ingress, set by users. The name of a service account. The dashboard offers to open the Ingress with a
 * token of that account, which is valid only for a login at the first host in `spec.tls`.
 */
export const loginAccountAnnotation = 'gantry.dev/login-account';
