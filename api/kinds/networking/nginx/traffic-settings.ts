/**
 * Reads the ingress-nginx annotations that control how requests are redirected, rewritten and forwarded. Pure
 * functions.
 */
import type { AnnotationReader } from './annotation-reader.ts';
import { boolean, integer, listOf, matching, oneOf, size, timeout, urlTemplate } from './value-formats.ts';

export interface Cors {
  /** `*`, or origins whose first host label may be `*`. */
  origins: readonly string[];
  methods: string;
  headers: string;
  exposed: string;
  hasCredentials: boolean;
  maxAgeSeconds: number;
}

export interface AffinityCookie {
  name: string;
  /** Defaults to the path of the rule. */
  path?: string;
  /** Whether the cookie is Secure even if the request used plain HTTP. */
  isSecure: boolean;
  /** Further attributes, each preceded by `; `. */
  attributes: string;
}

/** The settings that an IngressClass can provide as defaults for its Ingresses. */
export interface ClassSettings {
  /** Whether to redirect HTTP to HTTPS for the hosts that have TLS. */
  sslRedirect?: boolean;
  /** Whether to redirect HTTP to HTTPS for all hosts. */
  forceSslRedirect?: boolean;
  /** The maximum size of a request body. 0 means no limit. */
  maxBodyBytes?: number;
  maxHeaderBytes?: number;
  connectTimeoutMs?: number;
  readTimeoutMs?: number;
  sendTimeoutMs?: number;
}

export interface TrafficSettings extends ClassSettings {
  /** `location` is a URL template. */
  redirect?: { status: number; location: string };
  appRoot?: string;
  /** The template of the path, or of the URL to redirect to. */
  rewriteTarget?: string;
  useRegex?: true;
  forwardedPrefix?: string;
  upstreamHost?: string;
  backendProtocol?: 'HTTP' | 'HTTPS' | 'GRPC' | 'GRPCS';
  cors?: Cors;
  affinity?: AffinityCookie;
}

/** All routes share the proxy's buffers, so their size is limited. */
const maxHeaderBytes = 128 * 1024;
/** The longest connect timeout. In nginx too, the kernel gives up on a connection attempt after this time. */
const maxConnectTimeoutMs = 75_000;

export function readClassSettings(reader: AnnotationReader): ClassSettings {
  const headerBytes = reader.read('proxy-buffer-size', size);
  if (headerBytes !== undefined && headerBytes > maxHeaderBytes)
    reader.reject('proxy-buffer-size', 'exceeds the maximum, so headers are limited to 128k');
  const connectMs = reader.read('proxy-connect-timeout', timeout);
  return {
    sslRedirect: reader.read('ssl-redirect', boolean),
    forceSslRedirect: reader.read('force-ssl-redirect', boolean),
    maxBodyBytes: reader.read('proxy-body-size', size),
    maxHeaderBytes: headerBytes && Math.min(headerBytes, maxHeaderBytes),
    connectTimeoutMs: connectMs && Math.min(connectMs, maxConnectTimeoutMs),
    readTimeoutMs: reader.read('proxy-read-timeout', timeout),
    sendTimeoutMs: reader.read('proxy-send-timeout', timeout),
  };
}

export function readTrafficSettings(reader: AnnotationReader): TrafficSettings {
  reader.accept('proxy-buffering', /^off$/);
  reader.accept('proxy-request-buffering', /^off$/);
  reader.accept('proxy-http-version', /^1\.1$/);
  reader.accept('preserve-trailing-slash', /^true$/);
  return {
    ...readClassSettings(reader),
    redirect: readRedirect(reader),
    appRoot: reader.read('app-root', urlTemplate(/^\/[^/?]/, '/app')),
    rewriteTarget: reader.read('rewrite-target', urlTemplate(/^(?:https?:\/\/|[/$])/, '/$2', true)),
    useRegex: reader.read('use-regex', boolean) || undefined,
    forwardedPrefix: reader.read('x-forwarded-prefix', urlTemplate(/^[/$]/, '/app', true)),
    upstreamHost: reader.read(
      'upstream-vhost',
      matching(/^[\w.-]+(?::\d+)?$/, 'a host name and optional port'),
    ),
    backendProtocol: reader.read('backend-protocol', oneOf('HTTP', 'HTTPS', 'GRPC', 'GRPCS')),
    cors: readCors(reader),
    affinity: readAffinity(reader),
  };
}

function readRedirect(reader: AnnotationReader): TrafficSettings['redirect'] {
  const url = urlTemplate(/^(?:https?|\$\{?scheme\}?):\/\//, 'https://example.com$request_uri', true);
  const [temporal, permanent] = Object.entries({ temporal: 302, permanent: 301 }).map(([kind, usual]) => {
    const location = reader.read(`${kind}-redirect`, url);
    const status = reader.read(`${kind}-redirect-code`, integer(300, 308)) ?? usual;
    if (!location) reader.rejectWithout(`${kind}-redirect`, new RegExp(`^${kind}-redirect-code$`));
    return location === undefined ? undefined : { status, location };
  });
  if (temporal && permanent) reader.reject('permanent-redirect', 'has no effect with temporal-redirect');
  return temporal ?? permanent;
}

const origin = /^(?:\*|null|[a-z][a-z0-9+.-]*:\/\/(?:\*\.)?[a-z0-9.-]+(?::\d+)?)$/i;
const usualMethods = 'GET, PUT, POST, DELETE, PATCH, OPTIONS';
const usualHeaders =
  'DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,Cache-Control,Content-Type,Range,Authorization';

function readCors(reader: AnnotationReader): Cors | undefined {
  const isEnabled = reader.read('enable-cors', boolean);
  // An invalid value allows nothing. It must not fall back to the default, which may allow more than was meant.
  const names = (name: string, usual = ''): string =>
    reader.read(name, listOf(/^(?:\*|[\w-]+)$/, 'names'))?.join(', ') ?? (reader.has(name) ? '' : usual);
  const origins = reader.read('cors-allow-origin', listOf(origin, 'origins such as https://example.com'));
  const hasCredentials = reader.read('cors-allow-credentials', boolean);
  const cors = {
    origins: origins?.map((each) => each.toLowerCase()) ?? (reader.has('cors-allow-origin') ? [] : ['*']),
    hasCredentials: hasCredentials ?? !reader.has('cors-allow-credentials'),
    methods: names('cors-allow-methods', usualMethods),
    headers: names('cors-allow-headers', usualHeaders),
    exposed: names('cors-expose-headers'),
    maxAgeSeconds: reader.read('cors-max-age', integer(0, 2 ** 31 - 1)) ?? 1_728_000,
  };
  if (!reader.has('enable-cors')) reader.rejectWithout('enable-cors', /^cors-/);
  return isEnabled ? cors : undefined;
}

function readAffinity(reader: AnnotationReader): AffinityCookie | undefined {
  const isEnabled = reader.read('affinity', oneOf('cookie'));
  reader.read('affinity-mode', oneOf('balanced', 'persistent'));
  reader.accept('session-cookie-change-on-failure', /^true$/);
  const seconds = integer(0, 2 ** 31 - 1);
  const expires = reader.read('session-cookie-expires', seconds);
  const attributes = {
    'Max-Age': reader.read('session-cookie-max-age', seconds) ?? expires,
    Domain: reader.read('session-cookie-domain', matching(/^[\w.-]{1,253}$/, 'a domain name')),
    SameSite: reader.read('session-cookie-samesite', oneOf('None', 'Lax', 'Strict')),
  };
  const cookie = {
    name: reader.read('session-cookie-name', matching(/^[\w.-]{1,100}$/, 'a cookie name')) ?? 'INGRESSCOOKIE',
    path: reader.read('session-cookie-path', matching(/^\/[!-:<-~]{0,200}$/, 'a path')),
    isSecure: reader.read('session-cookie-secure', boolean) ?? false,
    attributes: Object.entries(attributes)
      .map(([name, value]) => (value === undefined ? '' : `; ${name}=${value}`))
      .join(''),
  };
  if (!isEnabled) reader.rejectWithout('affinity: cookie', /^(?:session-cookie-|affinity-mode)/);
  return isEnabled && cookie;
}
