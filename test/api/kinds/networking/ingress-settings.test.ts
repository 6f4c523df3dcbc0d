/** Tests how Gantry interprets ingress-nginx annotations, and which problems it finds in them. */
import { describe, expect, it } from 'vitest';
import { unsupportedAnnotations } from '../../../../api/kinds/networking/ingress-annotations.ts';
import { interpretIngress } from '../../../../api/kinds/networking/ingress-settings.ts';
import { pathPatternsOf } from '../../../../api/kinds/networking/nginx/path-pattern.ts';
import { ingress, withNginx } from '../../../controllers/networking/ingress/objects.ts';

type Values = Record<string, string>;

const annotated = (values: Values) => withNginx(ingress('shop', { 'shop.example/': 'web' }), values);
const interpret = (values: Values) => interpretIngress(annotated(values));
const basicAuth = { 'auth-type': 'basic', 'auth-secret': 'users' };
const authUrl = { 'auth-url': 'http://login/auth' };

it('an Ingress without annotations, or with empty ones, has no settings and no problems', () => {
  for (const values of [
    {},
    { 'auth-url': '', 'whitelist-source-range': ' ', 'proxy-body-size': '' },
  ] as Values[])
    expect(interpret(values)).toEqual({ settings: {}, isDenied: false, problems: [] });
});

it.each<[Values, object]>([
  [{ 'proxy-body-size': '8M' }, { maxBodyBytes: 8 << 20 }],
  [{ 'proxy-body-size': '1000' }, { maxBodyBytes: 1000 }],
  [{ 'proxy-body-size': '0' }, { maxBodyBytes: 0 }],
  [{ 'proxy-read-timeout': '3600' }, { readTimeoutMs: 3_600_000 }],
  [{ 'proxy-read-timeout': '99999999999' }, { readTimeoutMs: 2_000_000_000 }],
  [{ 'proxy-connect-timeout': '600s' }, { connectTimeoutMs: 75_000 }],
  [{ 'backend-protocol': 'grpc' }, { backendProtocol: 'GRPC' }],
  [{ 'proxy-buffering': 'off', 'enable-global-auth': 'false' }, {}],
])('%o gives %o', (values, settings) => {
  expect(interpret(values)).toEqual({ settings, isDenied: false, problems: [] });
});

it.each([
  ['http://login.auth.svc:4180/a?b', { isHttps: false, host: 'login.auth.svc', port: 4180, path: '/a?b' }],
  ['https://Login.Example.', { isHttps: true, host: 'login.example', port: 443, path: '/' }],
  ['https://$host/oauth2/auth', { isHttps: true, port: 443, path: '/oauth2/auth' }],
  ['http://[2001:db8::1]:81', { isHttps: false, host: '2001:db8::1', port: 81, path: '/' }],
  ['http://0x7f.1', { isHttps: false, host: '127.0.0.1', port: 80, path: '/' }],
])('the auth-url %s is parsed', (text, url) => {
  expect(interpret({ 'auth-url': text }).settings.externalAuth?.url).toEqual(url);
});

describe('an Ingress is not served, and says why,', () => {
  it.each<[Values, string]>([
    [
      { 'whitelist-source-range': '10.0.0.0/33' },
      'whitelist-source-range has the invalid value "10.0.0.0/33"',
    ],
    [{ 'whitelist-source-range': '0.0.0.0/0, office' }, 'expected 1 to 2000 IP addresses or CIDRs'],
    [{ 'denylist-source-range': ',' }, 'denylist-source-range has the invalid value'],
    [{ 'whitelist-source-range': '10.0.0.1', 'allowlist-source-range': '10.0.0.2' }, 'differs from'],
    [{ ...basicAuth, 'auth-type': 'digest' }, 'expected basic'],
    [{ 'auth-type': 'basic' }, 'has no effect without auth-secret'],
    [{ 'auth-secret': 'users' }, 'has no effect without auth-type: basic'],
    [{ ...basicAuth, 'auth-secret': 'other/users' }, 'a Secret in namespace default'],
    [{ ...basicAuth, 'auth-secret': 'None' }, 'a Secret in namespace default'],
    [{ ...basicAuth, 'auth-realm': 'a\r\nb: c' }, 'one line of text'],
    [{ 'auth-signin': 'https://login.example' }, 'has no effect without auth-url'],
    [{ 'auth-url': 'http://login.$host/auth' }, 'the host must be a fixed name or $host'],
    [{ 'auth-url': 'http://user@login/auth' }, 'auth-url has the invalid value'],
    [{ 'auth-url': 'http://login/$cookie_a' }, 'no variables but $scheme'],
    [{ 'auth-url': 'file:///etc/passwd' }, 'auth-url has the invalid value'],
    [{ ...authUrl, 'auth-response-headers': 'X-User, Content-Length' }, 'end-to-end headers'],
    [{ ...authUrl, 'auth-snippet': 'proxy_set_header A b;' }, 'does not enforce'],
    [{ 'auth-tls-secret': 'default/ca' }, 'does not enforce'],
  ])('with %o', (values, text) => {
    const { isDenied, problems } = interpret(values);
    expect(isDenied).toBe(true);
    expect(problems[0]?.message).toMatch(/^the Ingress is not served \(requests get 403\)/);
    expect(problems[0]?.message).toContain(text);
  });
});

it.each<[Values, string]>([
  [{ 'proxy-body-size': '8Mi' }, 'InvalidAnnotation'],
  [{ 'proxy-read-timeout': '1\n  server x 127.0.0.1' }, 'InvalidAnnotation'],
  [{ 'proxy-buffer-size': '1m' }, 'InvalidAnnotation'],
  [{ 'rewrite-target': '/a b' }, 'InvalidAnnotation'],
  [{ 'upstream-vhost': 'bücher\u2028' }, 'InvalidAnnotation'],
  [{ 'backend-protocol': 'FCGI' }, 'InvalidAnnotation'],
  [{ 'session-cookie-name': 'route' }, 'InvalidAnnotation'],
  [{ ...authUrl, 'auth-cache-key': '$cookie_a' }, 'InvalidAnnotation'],
  [{ 'auth-type': 'none' }, 'InvalidAnnotation'],
  [{ 'proxy-buffering': 'on' }, 'UnsupportedAnnotation'],
  [{ canary: 'true' }, 'UnsupportedAnnotation'],
])('an Ingress with %o is served, and has the problem %s', (values, reason) => {
  const { isDenied, problems } = interpret(values);
  expect([isDenied, ...problems.map((problem) => problem.reason)]).toEqual([false, reason]);
  expect(problems[0]?.message).toMatch(/^[ -~]+$/);
});

it('invalid CORS values do not fall back to the permissive defaults', () => {
  const { cors } = interpret({
    'enable-cors': 'true',
    'cors-allow-origin': 'a.example',
    'cors-allow-credentials': 'no',
    'cors-allow-methods': 'GET POST',
    'cors-allow-headers': 'X-A; X-B',
  }).settings;
  expect(cors).toMatchObject({ origins: [], hasCredentials: false, methods: '', headers: '' });
});

it('an ignored annotation has no effect', () => {
  const object = annotated({ 'whitelist-source-range': '10.0.0.0/8' });
  const annotations = object.metadata.annotations ?? {};
  annotations['gantry.dev/ignore-annotations'] = Object.keys(annotations).join();
  expect(interpretIngress(object)).toEqual({ settings: {}, isDenied: false, problems: [] });
});

it.each<Values>([
  basicAuth,
  authUrl,
  { 'whitelist-source-range': '10.0.0.0/8' },
  { 'allowlist-source-range': '10.0.0.0/8' },
  { 'denylist-source-range': '0.0.0.0/0' },
])('a proxy that implements no annotation denies an Ingress with %o', (values) => {
  expect(interpret(values).problems).toEqual([]);
  expect(unsupportedAnnotations(annotated(values)).access).not.toEqual([]);
});

describe('a regular expression path is refused', () => {
  const problemsOf = (...paths: string[]) =>
    [...pathPatternsOf(ingress('a', Object.fromEntries(paths.map((path) => [path, 'web'])))).values()].map(
      (pattern) => ('problem' in pattern ? pattern.problem : undefined),
    );

  it.each([
    ['/(?!admin)', 'cannot be used as a regular expression'],
    ['/(a', 'cannot be used as a regular expression'],
    ['/[B-\\x{1e942}]', 'a character code above'],
    ['/a{1000}b{1000}', 'too complex'],
    [`/${'a'.repeat(500)}`, 'longer than 500 characters'],
  ])('if it is %.20s', (path, text) => {
    expect(problemsOf(path)).toEqual([expect.stringContaining(text)]);
  });

  it('once the paths before it have used up the budget of the Ingress', () => {
    const problems = problemsOf(...Array.from({ length: 70 }, (_, index) => `/${index}/a{300}`));
    expect([problems[0], problems.at(-1)]).toEqual([undefined, expect.stringContaining('too many')]);
  });
});
