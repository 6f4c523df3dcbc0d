/** Tests which namespace owns a host, using objects stored by the real API server. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  hostClaimsAnnotation,
  shareWildcardAnnotation,
} from '../../../../api/kinds/networking/host-claims.ts';
import { builtinKinds } from '../../../../api/kinds/registry.ts';
import { GRPCRoute, HTTPRoute, Ingress, Namespace, TCPRoute } from '../../../../api/kinds/resources.ts';
import { createAuthenticator } from '../../../../api/server/access/authenticate.ts';
import { type ApiServer, createApiServer } from '../../../../api/server/server.ts';
import { openMemoryStore } from '../../../../api/store/memory-store.ts';
import type { Client } from '../../../../client/client.ts';
import { desiredCertificate } from '../../../../controllers/networking/certificates/desired-certificate.ts';
import { decideGateway } from '../../../../controllers/networking/gateway/decide-gateway.ts';
import { decideRoutes } from '../../../../controllers/networking/ingress/decide-routes.ts';
import { VirtualClock } from '../../../../lib/clock.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { ControlPlane } from '../../control-plane.ts';
import { gateway, http, worldOf } from '../gateway/objects.ts';
import { ingress, secretFor, to, world } from './objects.ts';

let server: ApiServer;
let client: Client;
let clock: VirtualClock;

beforeEach(async () => {
  const store = openMemoryStore();
  clock = new VirtualClock();
  const authenticator = createAuthenticator();
  server = createApiServer({ store, kinds: builtinKinds, authenticator, logger: silentLogger, clock });
  await server.start();
  client = ControlPlane.around({ server, store }).client;
  for (const name of ['a', 'b']) await client.create(Namespace, { metadata: { name } });
});
afterEach(() => server.close());

const keyOf = (key: string) => ({ namespace: key.split('/')[0]!, name: key.split('/')[1]! });
const rulesFor = (...hosts: string[]) =>
  hosts.map((host) => ({ host, http: { paths: [{ path: '/', pathType: 'Prefix', backend: to('web') }] } }));

async function create(key: string, spec: object, annotations: object = {}): Promise<void> {
  await client.create(Ingress, { metadata: { ...keyOf(key), annotations }, spec } as never);
  await clock.advance(10);
}

async function edit(key: string, spec: object, annotations: object = {}): Promise<void> {
  await client.patch(Ingress, keyOf(key), { type: 'merge', body: { metadata: { annotations }, spec } });
  await clock.advance(10);
}

const stored = async () => (await client.list(Ingress)).items;

/**
 * Maps each host to the namespace whose rule serves it. The decision is stateless, so a restarted controller
 * makes the same one.
 */
function servedBy(ingresses: Ingress[]): Record<string, string | undefined> {
  const { rules = new Map<string, string>() } = decideRoutes(world(ingresses)).routes;
  return Object.fromEntries([...rules].map(([place, rule]) => [place.split('/')[0], rule.split('/')[1]]));
}

describe('an Ingress host', () => {
  it.each([
    ['its rules', { rules: rulesFor('a.example') }, { rules: rulesFor('shop.example') }],
    [
      'its class',
      { ingressClassName: 'other', rules: rulesFor('shop.example') },
      { ingressClassName: 'gantry' },
    ],
  ])('is not taken by an older Ingress that changes %s', async (_what, before, change) => {
    await create('a/first', before);
    await create('b/shop', { rules: rulesFor('shop.example') });
    await edit('a/first', change);
    expect(servedBy(await stored())).toEqual({ 'shop.example': 'b' });
    expect(decideRoutes(world(await stored())).problems.get('a/first')).toMatchObject([
      { reason: 'HostTaken' },
    ]);
  });

  it('cannot be gained or lost by editing the host claims annotation', async () => {
    const forged = { [hostClaimsAnnotation]: '{"shop.example":"1971-01-01T00:00:00Z"}' };
    await create('b/shop', { rules: rulesFor('shop.example') });
    await create('a/first', { rules: rulesFor('shop.example') }, forged);
    await edit('a/first', {}, forged);
    const body = { metadata: { annotations: forged } };
    await client.patch(Ingress, keyOf('a/first'), { type: 'merge', body }, { subresource: 'status' });
    await edit(
      'b/shop',
      { rules: rulesFor('more.example', 'shop.example') },
      { [hostClaimsAnnotation]: null },
    );
    expect(servedBy(await stored())).toEqual({ 'shop.example': 'b', 'more.example': 'b' });
  });

  it('stays with its namespace while any Ingress there names it', async () => {
    await create('b/old', { rules: rulesFor('shop.example') });
    await create('a/waiting', { rules: rulesFor('shop.example') });
    await create('b/new', { rules: rulesFor('shop.example') });
    await client.delete(Ingress, keyOf('b/old'));
    expect(servedBy(await stored())).toEqual({ 'shop.example': 'b' });
    await client.delete(Ingress, keyOf('b/new'));
    expect(servedBy(await stored())).toEqual({ 'shop.example': 'a' });
  });

  it('is claimed by spec.tls too, and only its owner gets an automatic certificate', async () => {
    const automatic = { 'gantry.dev/certificate': 'auto' };
    const tls = [{ hosts: ['shop.example'], secretName: 'cert' }];
    await create('a/first', { rules: rulesFor('a.example') }, automatic);
    await create('b/shop', { rules: rulesFor('b.example'), tls }, automatic);
    await edit('a/first', { rules: rulesFor('shop.example'), tls });
    expect(servedBy(await stored())).toEqual({ 'b.example': 'b' });
    expect(desiredCertificate('a/cert', await stored())?.hosts).toEqual([]);
    expect(desiredCertificate('b/cert', await stored())?.hosts).toEqual(['shop.example']);
  });

  it('is claimed in the same way as the catch-all default backend', async () => {
    await create('a/first', { rules: rulesFor('a.example') });
    await create('b/rest', { defaultBackend: to('web') });
    await edit('a/first', { rules: null, defaultBackend: to('web') });
    expect(servedBy(await stored())).toEqual({ '=!': 'b' });
  });
});

describe('a wildcard', () => {
  it('reserves the unclaimed hosts under it until its owner shares them', async () => {
    await create('a/early', { rules: rulesFor('early.apps.example') });
    await create('b/all', { rules: rulesFor('*.apps.example') });
    await create('a/login', { rules: rulesFor('login.apps.example') });
    expect(servedBy(await stored())).toEqual({ 'early.apps.example': 'a', '*.apps.example': 'b' });
    await edit('b/all', {}, { [shareWildcardAnnotation]: 'c, a' });
    expect(servedBy(await stored())).toMatchObject({ 'login.apps.example': 'a' });
  });

  it('in spec.tls reserves no hosts, even if it later becomes a rule, and other namespaces can use the same certificate', async () => {
    const tls = [{ hosts: ['*.apps.example'], secretName: 'cert' }];
    await create('a/one', { rules: rulesFor('one.apps.example'), tls });
    await create('b/two', { rules: rulesFor('two.apps.example'), tls });
    await edit('a/one', { rules: rulesFor('*.apps.example') });
    expect(servedBy(await stored())).toEqual({ '*.apps.example': 'a', 'two.apps.example': 'b' });
    const secrets = { 'b/cert': await secretFor('*.apps.example') };
    const { certificates } = decideRoutes(world(await stored(), { secrets })).routes;
    expect(certificates.get('b/cert')?.hosts).toEqual(['two.apps.example']);
  });

  it('gets no automatic certificate that would cover an older host of another namespace', async () => {
    await create('b/shop', { rules: rulesFor('shop.apps.example') });
    const tls = [{ secretName: 'cert' }];
    await create('a/all', { rules: rulesFor('*.apps.example'), tls }, { 'gantry.dev/certificate': 'auto' });
    expect(desiredCertificate('a/cert', await stored())).toMatchObject({
      hosts: [],
      problem: expect.stringContaining('would also be valid for shop.apps.example'),
    });
  });
});

it('Ingresses stored by an earlier version keep the hosts that they had', () => {
  const tls = [{ hosts: ['shop.example'], secretName: 'cert' }];
  expect(
    servedBy([
      ingress('all', { '*.apps.example/': 'web' }, { namespace: 'b', tls }),
      ingress('login', { 'login.apps.example/': 'web', 'shop.example/': 'web' }, { namespace: 'a' }),
      ingress('late', { 'shop.example/': 'web' }, { namespace: 'c' }),
    ]),
  ).toEqual({ '*.apps.example': 'b', 'login.apps.example': 'a', 'shop.example': 'a' });
});

describe('on a shared Gateway, editing an older route', () => {
  const allowedRoutes = { namespaces: { from: 'All' } };
  const shared = gateway([
    http({ allowedRoutes }),
    { name: 'db', port: 5432, protocol: 'TCP', allowedRoutes },
  ]);
  const parentRefs = [{ namespace: 'default', name: 'web' }];
  const rules = [{ backendRefs: [{ name: 'web', port: 80 }] }];

  async function decided(
    [older, newer]: [
      typeof HTTPRoute | typeof GRPCRoute | typeof TCPRoute,
      typeof HTTPRoute | typeof TCPRoute,
    ],
    [before, wanted]: [object, object],
  ) {
    await client.create(
      older as never,
      { metadata: keyOf('a/first'), spec: { parentRefs, rules, ...before } } as never,
    );
    await clock.advance(2_000);
    await client.create(
      newer as never,
      { metadata: keyOf('b/shop'), spec: { parentRefs, rules, ...wanted } } as never,
    );
    await clock.advance(10);
    await client.patch(older as never, keyOf('a/first'), { type: 'merge', body: { spec: wanted } });
    return decideGateway(
      shared,
      worldOf({
        services: { 'a/web': {}, 'b/web': {} },
        httpRoutes: (await client.list(HTTPRoute)).items,
        grpcRoutes: (await client.list(GRPCRoute)).items,
        tcpRoutes: (await client.list(TCPRoute)).items,
      }),
    );
  }
  const hosts: [object, object] = [{ hostnames: ['a.example'] }, { hostnames: ['shop.example'] }];

  it('does not win a path', async () => {
    const { routes } = await decided([HTTPRoute, HTTPRoute], hosts);
    expect([...routes.prefixes.values()]).toEqual(['b:web:80']);
  });

  it('does not displace a route of the other kind', async () => {
    const { verdicts } = await decided([GRPCRoute, HTTPRoute], hosts);
    expect(verdicts.map(({ refusal }) => refusal?.reason)).toEqual(['HostnameConflict', undefined]);
  });

  it('does not win a port', async () => {
    const { routes } = await decided(
      [TCPRoute, TCPRoute],
      [{ parentRefs: [{ name: 'own' }] }, { parentRefs }],
    );
    expect(routes.exact.get('5432/')).toBe('b:web:80:tcp');
  });
});
