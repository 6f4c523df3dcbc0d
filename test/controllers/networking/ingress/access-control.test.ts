// @module-tag ci
/**
 * Tests access control settings that Gantry does not enforce: the protected paths are not served, and the
 * user is warned.
 */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { unsupportedAnnotations } from '../../../../api/kinds/networking/ingress-annotations.ts';
import { Ingress, IngressClass } from '../../../../api/kinds/resources.ts';
import { openMemoryStore } from '../../../../api/store/memory-store.ts';
import { decideGateway } from '../../../../controllers/networking/gateway/decide-gateway.ts';
import { decideRoutes } from '../../../../controllers/networking/ingress/decide-routes.ts';
import type { Routes } from '../../../../controllers/networking/ingress/routes.ts';
import { TestServer } from '../../../api/server/test-server.ts';
import { patience } from '../../../kit/eventually.ts';
import { freePorts } from '../../../kit/free-port.ts';
import { ControlPlane } from '../../control-plane.ts';
import { gateway, http, httpRoute, https, path, ref, worldOf } from '../gateway/objects.ts';
import { ingress, secretFor, service, to, world } from './objects.ts';
import { TestProxy } from './proxy.ts';

const nginx = 'nginx.ingress.kubernetes.io';
const clientAuth = { [`${nginx}/auth-tls-secret`]: 'default/ca' };

function annotated<T extends { metadata: object }>(object: T, annotations: object): T {
  return { ...object, metadata: { ...object.metadata, annotations } };
}

const classify = (annotations: Record<string, string>) =>
  unsupportedAnnotations({ metadata: { name: 'a', annotations } } as Ingress);

describe('an annotation that Gantry does not implement for an object', () => {
  it.each([
    [`${nginx}/auth-url`, 'https://login.example'],
    [`${nginx}/auth-tls-secret`, 'default/ca'],
    [`${nginx}/whitelist-source-range`, '192.0.2.0/24'],
    [`${nginx}/denylist-source-range`, '0.0.0.0/0'],
    [`${nginx}/server-snippet`, 'location /admin { deny all; }'],
    ['ingress.kubernetes.io/auth-type', 'basic'],
    ['nginx.org/basic-auth-secret', 'users'],
    ['nginx.com/jwt-key', 'key'],
    ['haproxy.org/allow-list', '192.0.2.0/24'],
    ['haproxy-ingress.github.io/oauth', 'oauth2_proxy'],
    ['traefik.ingress.kubernetes.io/router.middlewares', 'default-login@kubernetescrd'],
    ['konghq.com/plugins', 'key-auth'],
    ['alb.ingress.kubernetes.io/auth-type', 'oidc'],
    ['alb.ingress.kubernetes.io/inbound-cidrs', '192.0.2.0/24'],
    ['alb.ingress.kubernetes.io/scheme', 'internal'],
    ['k8s.apisix.apache.org/allowlist-source-range', '192.0.2.0/24'],
  ])('%s: %s restricts access', (key, value) => {
    expect(classify({ [key]: value })).toEqual({ access: [key], other: [] });
    expect(classify({ [key]: value, 'gantry.dev/ignore-annotations': `x, ${key}` })).toEqual({
      access: [],
      other: [],
    });
  });

  it.each([
    [`${nginx}/ssl-redirect`, 'true'],
    [`${nginx}/enable-global-auth`, 'false'],
    [`${nginx}/whitelist-source-range`, '0.0.0.0/0, ::/0'],
    [`${nginx}/cors-allow-origin`, 'https://a.example'],
    [`${nginx}/configuration-snippet`, 'more_set_headers "Access-Control-Allow-Headers: Authorization";'],
    [`${nginx}/configuration-snippet`, 'more_set_headers "X-Frame-Options: DENY";'],
    [`${nginx}/configuration-snippet`, 'add_header Cross-Origin-Resource-Policy same-site;'],
    ['alb.ingress.kubernetes.io/auth-type', 'none'],
    ['alb.ingress.kubernetes.io/scheme', 'internet-facing'],
  ])('%s: %s does not restrict access', (key, value) => {
    expect(classify({ [key]: value })).toEqual({ access: [], other: [key] });
  });
});

/** Returns the status code that a real HAProxy gives for each path when every backend responds with 200. */
async function statuses(
  routes: Routes,
  { paths, port }: { paths: string[]; port?: number },
): Promise<Record<string, number>> {
  const proxy = await TestProxy.start({ ...routes, backends: new Map() });
  onTestFinished(() => proxy.stop());
  const web = { address: '127.0.0.1', port: await proxy.serve('web'), protocol: 'http' } as const;
  const backends = new Map([...routes.backends.keys()].map((name) => [name, new Map([['web', web]])]));
  await proxy.driver.apply({ ...routes, backends });
  const found: Record<string, number> = {};
  for (const each of paths) {
    const response = await fetch(`http://127.0.0.1:${port ?? proxy.ports.http}${each}`);
    await response.arrayBuffer();
    found[each] = response.status;
  }
  return found;
}

it('protected paths of an Ingress get 403, even if a less specific rule routes to the same backend', async () => {
  const pattern = annotated(ingress('pattern', { '/api(/private|/keys)': 'web' }), clientAuth);
  pattern.spec!.rules![0]!.http!.paths[0]!.pathType = 'ImplementationSpecific';
  const ingresses = [
    ingress('public', { '/': 'web', '/api': 'web', '/same': 'web', '/admin/help': 'web', '/kong': 'kong' }),
    annotated(ingress('admin', { '/admin': 'web', '=/status': 'web', '/same': 'web' }), clientAuth),
    pattern,
  ];
  const kong = annotated(service('kong'), { 'konghq.com/plugins': 'key-auth' });
  const expected = {
    '/': 200,
    '/administrator': 200,
    '/admin/help': 200,
    '/status/x': 200,
    '/admin': 403,
    '/admin/x': 403,
    '//%61dmin': 403,
    '/status': 403,
    '/same': 403,
    '/api/keys': 403,
    '/kong': 403,
  };
  const { routes } = decideRoutes(
    world(ingresses, { services: { 'default/web': [service('web')], 'default/kong': [kong] } }),
  );
  expect(await statuses(routes, { paths: Object.keys(expected) })).toEqual(expected);
});

it('a protected Ingress also denies its default backend, but does not affect a host of another namespace', () => {
  const { routes } = decideRoutes(
    world([
      ingress('shop', { 'shop.example/': 'web' }),
      annotated(ingress('other', { 'shop.example/': 'web' }, { namespace: 'other' }), clientAuth),
      annotated(ingress('rest', {}, { defaultBackend: to('web') }), clientAuth),
    ]),
  );
  expect([...routes.prefixes]).toEqual([['shop.example/', 'unavailable']]);
  expect([...routes.exact]).toEqual([['!', 'forbidden']]);
});

it('the user gets a warning even if only annotations change, and the Ingress reports the problem', async () => {
  const store = openMemoryStore();
  const api = await TestServer.start({ store });
  const plane = ControlPlane.around({ server: api.server, store });
  onTestFinished(async () => {
    await plane.stopControllers();
    await api.close();
  });
  plane.startControllers(undefined, { isChosen: (name) => name === 'ingress' });
  const url = '/apis/networking.k8s.io/v1/namespaces/default/ingresses';
  const key = { namespace: 'default', name: 'admin' };
  const { spec } = ingress('admin', { 'admin.example/': 'web' });
  const foreign = {
    metadata: { name: 'other', annotations: clientAuth },
    spec: { ...spec, ingressClassName: 'nginx' },
  };
  await plane.client.create(IngressClass, {
    metadata: { name: 'nginx' },
    spec: { controller: 'k8s.io/ingress-nginx' },
  } as never);
  for (const object of [foreign, { metadata: key, spec }]) {
    const { status, headers } = await api.raw('POST', url, object);
    expect([status, headers['warning']]).toEqual([201, undefined]);
  }
  const body = { metadata: { annotations: { ...clientAuth, [`${nginx}/ssl-ciphers`]: 'HIGH' } } };
  expect((await api.mergePatch(`${url}/admin`, body)).headers['warning']).toEqual([
    expect.stringMatching(/the Ingress is not served .* does not enforce \S+auth-tls-secret;/),
    expect.stringMatching(/Gantry ignores .*ssl-ciphers"$/),
  ]);
  await vi.waitFor(async () => {
    const { annotations } = (await plane.client.get(Ingress, key)).metadata;
    expect(annotations?.['gantry.dev/problems']).toMatch(
      /^UnsupportedAccessControl: the Ingress is not served/,
    );
  }, patience);
});

it('requests for a Gateway rule with an unsupported access filter get 500 instead of another rule', async () => {
  const [port = 0] = await freePorts(1);
  const backendRefs = [ref('web')];
  const filters = [
    { type: 'ExtensionRef', extensionRef: { group: 'example.com', kind: 'Login', name: 'a' } },
  ];
  const pattern = { path: { type: 'RegularExpression', value: '/api/v[0-9]+/keys' } };
  const httpRoutes = [
    httpRoute('public', [{ backendRefs }]),
    httpRoute('admin', [
      { matches: [path('/admin'), pattern, path('/put', { method: 'PUT' })], filters, backendRefs },
      { matches: [path('/auth')], filters: [{ type: 'ExternalAuth', externalAuth: {} }], backendRefs },
      { matches: [path('/one')], backendRefs: [ref('web', 1, { filters })] },
    ]),
  ];
  const { routes } = decideGateway(gateway([http({ port })]), worldOf({ httpRoutes }));
  const expected = { '/': 200, '/put': 200, '/admin/x': 500, '/api/v1/keys': 500, '/auth': 500, '/one': 500 };
  expect(await statuses(routes, { paths: Object.keys(expected), port })).toEqual(expected);
});

it('a listener that must verify client certificates is not served', async () => {
  const frontend = { default: { validation: { caCertificateRefs: [] } }, perPort: [{ port: 8443, tls: {} }] };
  const listeners = [http(), https('cert'), https('cert', { name: 'open', port: 8443 })];
  const secrets = { 'default/cert': await secretFor('a.example') };
  const decision = decideGateway(gateway(listeners, { tls: { frontend } }), worldOf({ secrets }));
  expect([...(decision.routes.ports?.keys() ?? [])]).toEqual([80, 8443]);
  expect(decision.listeners[1]?.refusal?.message).toContain('client certificates');
});
