/** Reads the ingress-nginx annotations that control who may send requests, and how many. Pure functions. */
import { isDeepStrictEqual } from 'node:util';
import type { AddressRange } from '../../../../lib/ip-address.ts';
import { dnsSubdomainError } from '../../../meta/names.ts';
import type { AnnotationReader } from './annotation-reader.ts';
import {
  type AuthUrl,
  addressRanges,
  authUrl,
  integer,
  listOf,
  matching,
  oneOf,
  urlTemplate,
} from './value-formats.ts';

export interface BasicAuth {
  /** The name of a Secret in the namespace of the Ingress. */
  secret: string;
  /** Whether each key of the Secret is a user name. Otherwise the key `auth` holds an htpasswd file. */
  isMap: boolean;
  realm: string;
}

export interface ExternalAuth {
  url: AuthUrl;
  method: string;
  /** The URL template to which a client is redirected if the authentication service responds with 401. */
  signIn?: string;
  /** The template of the header X-Auth-Request-Redirect. */
  requestRedirect: string;
  /** The lowercase names of the service's response headers that the backend receives. */
  responseHeaders: readonly string[];
}

/** Limits for each client address. A limit of 0 means no limit. */
export interface RateLimits {
  connections: number;
  perSecond: number;
  perMinute: number;
  burstMultiplier: number;
  exempt?: readonly AddressRange[];
}

export interface AccessSettings {
  allowed?: readonly AddressRange[];
  denied?: readonly AddressRange[];
  basicAuth?: BasicAuth;
  externalAuth?: ExternalAuth;
  /** Whether passing one of the allowlist, basic authentication and external authentication is enough. */
  satisfiesAny?: true;
  limits?: RateLimits;
}

export function readAccessSettings(reader: AnnotationReader, namespace: string): AccessSettings {
  const [allowed, legacy] = ['allowlist', 'whitelist'].map((list) =>
    reader.read(`${list}-source-range`, addressRanges),
  );
  if (allowed && legacy && !isDeepStrictEqual(allowed, legacy))
    reader.reject('whitelist-source-range', 'differs from allowlist-source-range');
  reader.accept('enable-global-auth', /^false$/);
  return {
    allowed: allowed ?? legacy,
    denied: reader.read('denylist-source-range', addressRanges),
    basicAuth: readBasicAuth(reader, namespace),
    externalAuth: readExternalAuth(reader),
    satisfiesAny: reader.read('satisfy', oneOf('all', 'any')) === 'any' || undefined,
    limits: readLimits(reader),
  };
}

export const restrictsClients = ({ allowed, denied, basicAuth, externalAuth }: AccessSettings): boolean =>
  (allowed ?? denied ?? basicAuth ?? externalAuth) !== undefined;

function readBasicAuth(reader: AnnotationReader, namespace: string): BasicAuth | undefined {
  const type = reader.read('auth-type', oneOf('basic'));
  const secret = reader.read('auth-secret', {
    expected: `the name of a Secret in namespace ${namespace}`,
    parse(text) {
      const name = text.startsWith(`${namespace}/`) ? text.slice(namespace.length + 1) : text;
      return dnsSubdomainError(name) === undefined ? name : undefined;
    },
  });
  const isMap = reader.read('auth-secret-type', oneOf('auth-file', 'auth-map')) === 'auth-map';
  const realm = reader.read('auth-realm', matching(/^\P{Cc}+$/u, 'one line of text')) ?? '';
  if (!type) reader.rejectWithout('auth-type: basic', /^auth-(?:secret|realm)/);
  else if (!reader.has('auth-secret')) reader.reject('auth-type', 'has no effect without auth-secret');
  return type && secret !== undefined ? { secret, isMap, realm } : undefined;
}

/** The authentication service must not set the headers that frame or route a request. */
const passedHeader = /^(?!(?:host|connection|content-length|transfer-encoding|te|upgrade)$)[\w-]+$/i;

function readExternalAuth(reader: AnnotationReader): ExternalAuth | undefined {
  const url = reader.read('auth-url', authUrl);
  const method = reader.read(
    'auth-method',
    oneOf('GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS'),
  );
  const anyUrl = urlTemplate(/^(?:https?:\/\/|[/$])/, 'https://$host/oauth2/start');
  const signIn = reader.read('auth-signin', anyUrl);
  const parameter = reader.read('auth-signin-redirect-param', matching(/^[\w.-]+$/, 'a parameter name'));
  const requestRedirect = reader.read('auth-request-redirect', anyUrl);
  const headers = reader.read('auth-response-headers', listOf(passedHeader, 'names of end-to-end headers'));
  reader.accept('auth-always-set-cookie', /^true$/);
  // These annotations only reduce the load on the authentication service, so ignoring them exposes nothing.
  for (const name of ['cache-key', 'cache-duration', 'keepalive', 'keepalive-requests', 'keepalive-timeout'])
    reader.skip(`auth-${name}`);
  if (!reader.has('auth-url'))
    reader.rejectWithout('auth-url', /^auth-(?:method|signin|request|response|always)/);
  if (!url) return undefined;
  return {
    url,
    method: method ?? 'GET',
    signIn: signIn && withReturnUrl(signIn, parameter ?? 'rd'),
    requestRedirect: requestRedirect ?? `\${request_uri}`,
    responseHeaders: headers?.map((name) => name.toLowerCase()) ?? [],
  };
}

/** Appends the request's URL to the sign-in URL as a query parameter, unless the sign-in URL has that parameter. */
function withReturnUrl(signIn: string, parameter: string): string {
  if (['?', '&'].some((sign) => signIn.includes(`${sign}${parameter}=`))) return signIn;
  return `${signIn}${signIn.includes('?') ? '&' : '?'}${parameter}=\${scheme}://\${http_host}\${escaped_request_uri}`;
}

function readLimits(reader: AnnotationReader): RateLimits | undefined {
  const [connections = 0, perSecond = 0, perMinute = 0] = ['connections', 'rps', 'rpm'].map((unit) =>
    reader.read(`limit-${unit}`, integer(0, 1_000_000)),
  );
  const burstMultiplier = reader.read('limit-burst-multiplier', integer(1, 50)) ?? 5;
  const [exempt, legacy] = ['allowlist', 'whitelist'].map((list) =>
    reader.read(`limit-${list}`, addressRanges),
  );
  if (connections + perSecond + perMinute === 0) return undefined;
  return { connections, perSecond, perMinute, burstMultiplier, exempt: exempt ?? legacy };
}
