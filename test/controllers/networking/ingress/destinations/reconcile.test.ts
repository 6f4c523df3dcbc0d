/**
 * Tests which destinations the proxies may connect to for a namespace, against the real API server with a
 * virtual clock and a fixed DNS. No test connects to a destination.
 */
import { expect, it, onTestFinished } from 'vitest';
import { ingressDestinations } from '../../../../../api/kinds/networking/ingress-names.ts';
import {
  ConfigMap,
  Ingress,
  Namespace,
  NetworkPolicy,
  Node,
  Service,
  Task,
} from '../../../../../api/kinds/resources.ts';
import type { Caches } from '../../../../../client/controller.ts';
import { ControllerRuntime } from '../../../../../client/runtime.ts';
import { testCluster } from '../../../../../cluster/testing/test-cluster.ts';
import { decideRoutes } from '../../../../../controllers/networking/ingress/decide-routes.ts';
import {
  approveService,
  HostApprover,
} from '../../../../../controllers/networking/ingress/destinations/decide.ts';
import { approvalsIn } from '../../../../../controllers/networking/ingress/destinations/destination.ts';
import { ingressDestinationsController } from '../../../../../controllers/networking/ingress/destinations/reconcile.ts';
import { silentLogger } from '../../../../../lib/logger.ts';
import { ingress, service, slice, withNginx, world } from '../objects.ts';

const inAuth = (name: string) => ({ namespace: 'auth', name, labels: { app: name } });
const login = {
  metadata: inAuth('login'),
  spec: {
    type: 'ClusterIP',
    selector: { app: 'login' },
    clusterIPs: ['10.96.0.9'],
    ports: [{ port: 80, targetPort: 4180, protocol: 'TCP' }],
  },
  status: { loadBalancer: { ingress: [{ ip: '198.51.100.9' }] } },
};
const policy = (ingress: object[], app = 'login') => ({
  metadata: inAuth('closed'),
  spec: { podSelector: { matchLabels: { app } }, policyTypes: ['Ingress'], ingress },
});

function cachesWith(policies: object[]): Caches {
  const objects = new Map<unknown, object[]>([
    [Service, [login]],
    [NetworkPolicy, policies],
    [Namespace, [{ metadata: { name: 'default', labels: { team: 'shop' } } }]],
    [Node, [{ spec: { podCIDRs: ['10.64.0.0/24'] }, status: { addresses: [{ address: '192.0.2.10' }] } }]],
    [
      Task,
      [
        {
          metadata: inAuth('login'),
          spec: { hostNetwork: false, containers: [] },
          status: { addresses: ['10.65.0.5'] },
        },
      ],
    ],
  ]);
  const cache = (resource: unknown) => ({
    list: () => objects.get(resource),
    get: () => objects.get(resource)?.[0],
  });
  return { cache } as unknown as Caches;
}

const ofShop = { namespaceSelector: { matchLabels: { team: 'shop' } } };
const open = { addresses: ['10.65.0.5'] };
const closed = {
  problem: 'a NetworkPolicy protects Service auth/login; it must allow all pods of namespace default',
};

it.each<[string, object[], object]>([
  ['no policy', [], {}],
  ['a policy for other pods', [policy([], 'redis')], open],
  ['a policy that allows the namespace', [policy([{ from: [ofShop], ports: [{ port: 4180 }] }])], open],
  ['a policy that allows everyone', [policy([{}])], open],
  ['a policy that allows no one', [policy([])], closed],
  ['a policy for another port', [policy([{ from: [ofShop], ports: [{ port: 80 }] }])], closed],
  ['a policy that allows its own namespace', [policy([{ from: [{ podSelector: {} }] }])], closed],
  ['a policy that allows the nodes', [policy([{ from: [{ ipBlock: { cidr: '192.0.2.0/24' } }] }])], closed],
  [
    'a policy that allows some pods',
    [policy([{ from: [{ ...ofShop, podSelector: { matchLabels: { a: 'b' } } }] }])],
    closed,
  ],
])("another namespace's Service with %s", (_what, policies, approval) => {
  expect(
    approveService({ service: 'auth/login', port: 80, namespace: 'default' }, cachesWith(policies)),
  ).toEqual(approval);
});

it('a host is approved only at its addresses outside the cluster and the reserved ranges', () => {
  const approver = new HostApprover(cachesWith([policy([])]));
  const approve = (port: number, ...addresses: string[]) =>
    approver.approve({ host: 'far.example', port }, addresses);
  const reserved = ['127.0.0.1', '::1', '169.254.1.1', 'fe80::1', '0.0.0.0', '::ffff:10.65.0.5'];
  const internal = ['192.0.2.10', '10.96.0.9', '10.64.0.77', '10.65.0.5', '198.51.100.9'];
  for (const address of [...reserved, ...internal])
    expect(approve(8080, address)).toEqual({
      problem: expect.stringContaining('far.example is not allowed'),
    });
  expect(approve(443, '203.0.113.1', ...reserved, ...internal)).toEqual({ addresses: ['203.0.113.1'] });
  expect(approve(443, '192.0.2.10')).toEqual({ isIngress: true });
});

it('the routes use a foreign destination only as far as it is approved for their namespace', () => {
  const services = {
    'default/alias': [
      service('alias', [], { type: 'ExternalName', externalName: 'login.auth.svc.cluster.local' }),
    ],
    'auth/login': [service('login'), slice({ a: '10.65.0.5', b: '10.65.0.6' })],
  } as never;
  const ingresses = [
    ingress('a', { 'a.example/': 'alias' }),
    withNginx(ingress('b', { 'b.example/': 'alias' }), { 'auth-url': 'http://login.auth/' }),
  ];
  const decide = (namespace: string, approval: object) => {
    const approvals = () => ({ [namespace]: JSON.stringify({ 'auth/login:80': approval }) });
    const { prefixes, backends, authentication } = decideRoutes({
      ...world(ingresses, { services }),
      approvals,
    }).routes;
    const servers = [...(backends.get(prefixes.get('a.example/') ?? '')?.keys() ?? [])];
    return {
      servers,
      auth: authentication?.get('default/b')?.external?.service ?? prefixes.get('b.example/'),
    };
  };
  expect(decide('default', {}).servers).toEqual(['a', 'b']);
  expect(decide('default', open)).toMatchObject({
    servers: ['a'],
    auth: { servers: [{ address: '10.65.0.5' }] },
  });
  expect(decide('default', closed)).toEqual({ servers: [], auth: 'forbidden' });
  expect(decide('other', {})).toEqual({ servers: [], auth: 'forbidden' });
});

it('a namespace that claims the host of an auth-url does not get its requests', () => {
  const guarded = withNginx(ingress('shop', { 'shop.example/': 'web' }), {
    'auth-url': 'https://login.example/',
  });
  const approvals = () => ({
    default: JSON.stringify({ 'login.example:443': { addresses: ['203.0.113.1'] } }),
  });
  const serviceWith = (namespace: string) =>
    decideRoutes({
      ...world([guarded, ingress('login', { 'login.example/': 'web' }, { namespace })]),
      approvals,
    }).routes.authentication?.get('default/shop')?.external?.service;
  expect(serviceWith('other')).toMatchObject({
    servers: [{ address: '203.0.113.1' }],
    verifiedName: 'login.example',
  });
  expect(serviceWith('default')).toBe('ingress');
});

it('the controller follows DNS, and keeps the addresses through a restart while DNS is down', async () => {
  const cluster = await testCluster();
  const { clock, random, client } = cluster;
  let answer: string[] | undefined = ['203.0.113.1'];
  let queries = 0;
  const start = async (): Promise<ControllerRuntime> => {
    const runtime = new ControllerRuntime({ logger: silentLogger, client, clock, random, component: 'test' });
    runtime.add(
      ingressDestinationsController(async () => {
        queries++;
        return answer ?? Promise.reject(new Error('timeout'));
      }),
    );
    const running = runtime.start();
    await cluster.until(() => runtime.hasSynced);
    await running;
    return runtime;
  };
  let runtime = await start();
  onTestFinished(async () => {
    await runtime.stop({ graceMs: 0 });
    await cluster.stop();
  });
  const published = async (): Promise<string> => {
    const record = await client.get(ConfigMap, ingressDestinations).catch(() => undefined);
    return JSON.stringify(approvalsIn(record?.data, 'default'));
  };
  const becomes = (text: string) => cluster.until(async () => (await published()).includes(text));
  const metadata = { namespace: 'default', name: 'alias' };
  await client.create(Service, {
    metadata,
    spec: { type: 'ExternalName', externalName: 'far.example' },
  } as never);
  await client.create(Ingress, { metadata, spec: ingress('alias', { 'a.example/': 'alias' }).spec } as never);
  await becomes('{"far.example:80":{"addresses":["203.0.113.1"]}}');

  await runtime.stop({ graceMs: 0 });
  [answer, queries] = [undefined, 0];
  runtime = await start();
  await clock.advance(40_000);
  await cluster.until(() => queries >= 2);
  expect(await published()).toContain('203.0.113.1');

  answer = ['127.0.0.1'];
  await clock.advance(30_000);
  await becomes('far.example is not allowed');
  await client.delete(Ingress, metadata);
  await becomes('{}');
});
