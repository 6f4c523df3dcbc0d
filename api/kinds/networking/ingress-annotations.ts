/**
 * Classifies the annotations of other ingress controllers that Gantry does not implement. Some of them
 * restrict access, and ignoring those would expose a backend that the author meant to protect. Gantry
 * therefore does not serve an Ingress that has such an annotation. The remaining annotations only cause a
 * warning. ingress-settings.ts reads the annotations that Gantry does implement. Pure functions.
 */
import type { KubeObject } from '../../meta/object-meta.ts';

/**
 * Annotation on Ingress, set by users. The keys of annotations, separated by commas, that Gantry treats as absent.
 * It neither applies them, warns about them, nor refuses to serve the Ingress because of them.
 */
export const ignoreAnnotationsAnnotation = 'gantry.dev/ignore-annotations';

export function ignoredAnnotations({ metadata: { annotations = {} } }: KubeObject): string[] {
  return (annotations[ignoreAnnotationsAnnotation] ?? '').split(',').map((key) => key.trim());
}

/**
 * Recognizes annotations that are meant for other ingress controllers, so that Gantry can tell the user that
 * it does not implement them. Matches the part of the key before the slash. Covers ingress-nginx, F5 NGINX,
 * both HAProxy controllers, Traefik, Kong, cloud load balancers and others.
 */
const controllerDomain =
  /(?:^|\.)(?:ingress\.kubernetes\.io|nginx\.(?:org|com)|appprotect\.f5\.com|haproxy\.(?:org|com)|haproxy-ingress\.github\.io|konghq\.com|projectcontour\.io|apisix\.apache\.org|ingress\.pomerium\.io|higress\.io|ingress\.citrix\.com|zalando\.org|ingress\.appscode\.com|k8s\.ngrok\.com|ingress\.cilium\.io)$/;

/**
 * Patterns for the names of Ingress annotations that restrict access. The patterns ignore an annotation's
 * prefix, because different ingress controllers use similar names under their own prefixes.
 */
const accessNames: readonly RegExp[] = [
  /(?:^|[-_.])(?:white|black|allow|deny|block)[-_]?list/,
  /^(?:auth|basic-auth|jwt|oauth|oidc)(?:$|[-_.])/,
  /^(?:enable-global-auth|client-ca|client-crl|ingress-auth|frontend-auth|tls_client_ca_secret)$/,
  /^(?:inbound-cidrs|security-groups|security-group-prefix-lists|mutual-authentication)$/,
  /^(?:policy|allowed_(?:users|groups|domains|idp_claims)|allow_any_authenticated_user)$/,
  /^(?:waf|modsecurity|enable-modsecurity|enable-owasp|app-protect|web-acl)/,
  // Annotations such as Traefik's `router.middlewares` or Kong's `plugins` only name a separate configuration
  // object, which may require clients to log in. Assume that it does, so that Gantry refuses to serve the
  // Ingress rather than expose it unprotected.
  /^(?:router\.middlewares|router\.tls\.options|plugins|plugin-config-name|policies|modules|traffic-policy)$/,
];

/**
 * Gantry refuses to serve an Ingress whose annotations ask for access control that Gantry does not enforce.
 * For the annotations listed here, the name alone does not show this, so the value must match too. For
 * example, an nginx `configuration-snippet` counts if it contains `deny`, but not if it only sets a header.
 */
const accessValues: readonly (readonly [name: RegExp, value: RegExp])[] = [
  [
    /snippets?$|^config-(?:backend|frontend)$|^skipper-(?:filter|predicate|routes)$/,
    // Match case-sensitively, so that a capitalized header such as `X-Frame-Options: DENY` is not mistaken
    // for a `deny` directive.
    /(?<![-\w])(?:deny|allow|reject|silent-drop|internal|satisfy|limit_except|return\s+4\d\d|ssl_verify_client)(?![-\w])|access_by_lua|[Aa]uth(?!or)|jwt|oidc|\b(?:ClientIP|Source\w*)\(/,
  ],
  [/^scheme$/, /^internal$/],
  [/^use-private-ip$/, /^true$/],
  [/^conditions\./, /source-ip/],
];

/**
 * Reports whether an access control annotation has a value that restricts nothing. Such a value either turns
 * the restriction off or admits every client.
 */
function restrictsNothing(name: string, value: string): boolean {
  if (/^(?:|false|off|none)$/i.test(value)) return true;
  const ranges = value.split(',').map((range) => range.trim());
  return ranges.includes('0.0.0.0/0') && !/deny|black|block/.test(name);
}

function restrictsAccess(key: string, value: string): boolean {
  const name = key.slice(key.indexOf('/') + 1).toLowerCase();
  if (restrictsNothing(name, value)) return false;
  return (
    accessNames.some((pattern) => pattern.test(name)) ||
    accessValues.some(([names, values]) => names.test(name) && values.test(value))
  );
}

/**
 * Returns the sorted keys of unsupported annotations, split into those that restrict access and the rest.
 * `supported` has the keys that Gantry implements for this kind of object.
 */
export function unsupportedAnnotations(
  object: KubeObject,
  supported: ReadonlySet<string> = new Set(),
): { access: string[]; other: string[] } {
  const { annotations = {} } = object.metadata;
  const ignored = ignoredAnnotations(object);
  const keys = Object.keys(annotations)
    .filter((key) => key.includes('/') && controllerDomain.test(key.slice(0, key.indexOf('/'))))
    .filter((key) => !ignored.includes(key) && !supported.has(key))
    .sort();
  const access = keys.filter((key) => restrictsAccess(key, annotations[key]?.trim() ?? ''));
  return { access, other: keys.filter((key) => !access.includes(key)) };
}

/**
 * Returns the message for an Ingress or Service whose requests the proxy denies, because it has access
 * control annotations that Gantry does not enforce. `keys` lists those annotations. `subject` is, for
 * example, `the Ingress` or `Service web`.
 */
export function notServedMessage(subject: string, keys: readonly string[]): string {
  return `${subject} is not served (requests get 403) because Gantry does not enforce ${keys.join(', ')}; use an ingress controller that does, or list the annotations in ${ignoreAnnotationsAnnotation} to serve it unprotected`;
}
