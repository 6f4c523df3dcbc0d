// @module-tag ci
/**
 * Tests the Gateway controller against the real API server. The tests report the status of the proxy tasks
 * themselves.
 */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import {
  ConfigMap,
  EndpointSlice,
  Gateway,
  GatewayClass,
  HTTPRoute,
  Job,
  Namespace,
  Queue,
  ReferenceGrant,
  ResourceQuota,
  Secret,
  Service,
  Task,
} from '../../../../api/kinds/resources.ts';
import { poolRecord } from '../../../../api/kinds/services/load-balancer.ts';
import { eventually, patience } from '../../../kit/eventually.ts';
import { ControlPlane } from '../../control-plane.ts';

let plane: ControlPlane;
beforeEach(async () => {
  plane = await ControlPlane.start();
  plane.startControllers();
});
afterEach(() => plane.stop());

const place = { namespace: 'default', name: 'web' };
const createGateway = (spec: object = {}) =>
  plane.client.create(Gateway, {
    metadata: place,
    spec: { gatewayClassName: 'gantry', listeners: [{ name: 'http', port: 80, protocol: 'HTTP' }], ...spec },
  } as never);
const createRoute = (name: string, parentRefs: object[]) =>
  plane.client.create(HTTPRoute, { metadata: { namespace: 'default', name }, spec: { parentRefs } } as never);

const reasonsOf = (conditions: readonly { type: string; reason?: string }[] = []) =>
  Object.fromEntries(conditions.map(({ type, reason }) => [type, reason]));
const gatewayReasons = async () => reasonsOf((await plane.client.get(Gateway, place)).status.conditions);

test('a Gateway gets proxies and an address, reports them, and is cleaned up on deletion', async () => {
  await createGateway();
  await vi.waitFor(
    async () =>
      expect(await gatewayReasons()).toEqual({ Accepted: 'Accepted', Programmed: 'AddressNotAssigned' }),
    patience,
  );
  await plane.client.create(ConfigMap, { metadata: { ...poolRecord }, data: { addresses: '192.0.2.7' } });
  await plane.addNode('n1');
  await vi.waitFor(
    async () => expect(await gatewayReasons()).toMatchObject({ Programmed: 'Pending' }),
    patience,
  );
  const task = await eventually('a task', async () => (await plane.tasks('kube-system'))[0]);
  const bound = { namespace: 'kube-system', name: task.metadata.name };
  await plane.client.commit({ mode: 'Incremental', binds: [{ ...bound, node: 'n1' }] });
  const conditions = [{ type: 'Ready', status: 'True', lastTransitionTime: '2026-01-01T00:00:00Z' }];
  const body = { status: { phase: 'Running', conditions } };
  await plane.client.patch(Task, bound, { type: 'merge', body }, { subresource: 'status' });
  await vi.waitFor(
    async () => expect(await gatewayReasons()).toMatchObject({ Programmed: 'Programmed' }),
    patience,
  );
  const { metadata, status } = await plane.client.get(Gateway, place);
  expect(metadata.annotations).toEqual({ 'gantry.dev/ready-backends': '0/0' });
  expect(status.addresses).toEqual([{ type: 'IPAddress', value: '192.0.2.7' }]);
  await plane.client.delete(Gateway, place);
  await vi.waitFor(async () => {
    const inSystem = { namespace: 'kube-system' };
    const left = [await plane.client.list(Service, inSystem), await plane.client.list(Job, inSystem)];
    expect(left.flatMap(({ items }) => items as unknown[])).toEqual([]);
  }, patience);
});

test("the controller updates only its own entries in a route's status", async () => {
  await createGateway();
  const controllerName = 'example.com/other';
  const theirs = {
    parentRef: { group: 'gateway.networking.k8s.io', kind: 'Gateway', name: 'theirs' },
    controllerName,
    conditions: [{ type: 'Accepted', status: 'True', lastTransitionTime: '2026-01-01T00:00:00Z' }],
  };
  await createRoute('a', [{ name: 'web' }, { name: 'theirs' }]);
  const route = { namespace: 'default', name: 'a' };
  const body = { status: { parents: [theirs] } };
  await plane.client.patch(HTTPRoute, route, { type: 'merge', body }, { subresource: 'status' });
  await vi.waitFor(async () => {
    const { parents } = (await plane.client.get(HTTPRoute, route)).status;
    expect(parents.map((each) => each.controllerName)).toEqual([controllerName, 'gantry.dev/gateway']);
    expect(reasonsOf(parents[1]?.conditions)).toEqual({ Accepted: 'Accepted', ResolvedRefs: 'ResolvedRefs' });
  }, patience);
  const { parents } = (await plane.client.get(HTTPRoute, route)).status;
  const turned = { status: { parents: parents.toReversed() } };
  await plane.client.patch(HTTPRoute, route, { type: 'merge', body: turned }, { subresource: 'status' });
  await createRoute('later', [{ name: 'web' }]);
  await vi.waitFor(async () => {
    const later = await plane.client.get(HTTPRoute, { ...route, name: 'later' });
    expect(later.status.parents).toHaveLength(1);
  }, patience);
  expect((await plane.client.get(HTTPRoute, route)).status).toEqual(turned.status);
  await plane.client.delete(Gateway, place);
  await vi.waitFor(async () => {
    expect((await plane.client.get(HTTPRoute, route)).status.parents).toMatchObject([theirs]);
  }, patience);
});

test('a Gateway whose Service is rejected reports why, and its routes still get a status', async () => {
  const metadata = { namespace: 'kube-system', name: 'few' };
  const spec = { hard: { 'services.loadbalancers': '0' } };
  await plane.client.create(ResourceQuota, { metadata, spec } as never);
  await createGateway();
  await createRoute('a', [{ name: 'web' }]);
  await vi.waitFor(async () => {
    const { conditions = [] } = (await plane.client.get(Gateway, place)).status;
    expect(conditions[1]).toMatchObject({ reason: 'NoResources', message: expect.stringContaining('few') });
    const { parents } = (await plane.client.get(HTTPRoute, { namespace: 'default', name: 'a' })).status;
    expect(parents).toHaveLength(1);
  }, patience);
});

const programmed = async (name = place.name) =>
  (await plane.client.get(Gateway, { ...place, name })).status.conditions?.find(
    ({ type }) => type === 'Programmed',
  );

test('a Gateway counts against the quotas of its namespace, also after a restart of the controllers', async () => {
  const quota = { namespace: 'default', name: 'team' };
  const hard = { pods: '3', 'requests.cpu': '1', 'services.loadbalancers': '1', 'services.nodeports': '5' };
  await plane.client.create(ResourceQuota, { metadata: quota, spec: { hard } } as never);
  const { spec } = await createGateway();
  const used = {
    pods: '2',
    'requests.cpu': '240m',
    'services.loadbalancers': '1',
    'services.nodeports': '1',
  };
  await vi.waitFor(
    async () => expect((await plane.client.get(ResourceQuota, quota)).status?.used).toEqual(used),
    patience,
  );
  await plane.stopControllers();
  await plane.client.create(Gateway, { metadata: { ...place, name: 'more' }, spec } as never);
  plane.startControllers();
  const message = expect.stringContaining('exceeded quota: team, requested: pods=2,services.loadbalancers=1');
  await vi.waitFor(
    async () =>
      expect(await programmed('more')).toMatchObject({ status: 'False', reason: 'NoResources', message }),
    patience,
  );
  expect((await plane.client.list(Service, { namespace: 'kube-system' })).items).toHaveLength(1);
  await plane.client.delete(Gateway, place);
  await vi.waitFor(
    async () => expect(await programmed('more')).toMatchObject({ reason: 'AddressNotAssigned' }),
    patience,
  );
});

test('the proxies of a Gateway wait in the queue of its namespace', async () => {
  const queue = { name: 'team' };
  await plane.client.create(Queue, { metadata: queue, spec: { limit: { cpu: '100m' } } } as never);
  const labeled = { metadata: { labels: { 'gantry.dev/queue': queue.name } } };
  await plane.client.patch(Namespace, { name: 'default' }, { type: 'merge', body: labeled });
  await plane.client.create(ConfigMap, { metadata: { ...poolRecord }, data: { addresses: '192.0.2.7' } });
  await plane.addNode('n1');
  await createGateway();
  const message = expect.stringMatching(/waiting for the namespace's Queue to admit them\. .*team/);
  await vi.waitFor(
    async () => expect(await programmed()).toMatchObject({ reason: 'NoResources', message }),
    patience,
  );
  expect(await plane.tasks('kube-system')).toEqual([]);
  await plane.client.patch(Queue, queue, { type: 'merge', body: { spec: { limit: { cpu: '1' } } } });
  await vi.waitFor(async () => expect(await plane.tasks('kube-system')).toHaveLength(2), patience);
});

test("a route reports UnsupportedProtocol if requests cannot be mirrored over the backend's protocol", async () => {
  const metadata = { namespace: 'default', name: 'copy' };
  await plane.client.create(Service, {
    metadata,
    spec: { ports: [{ port: 80, appProtocol: 'https' }] },
  } as never);
  await plane.client.create(EndpointSlice, {
    metadata: { ...metadata, labels: { 'kubernetes.io/service-name': 'copy' } },
    addressType: 'IPv4',
    ports: [{ name: '', port: 8443, protocol: 'TCP' }],
    endpoints: [{ addresses: ['192.0.2.5'] }],
  } as never);
  await createGateway();
  const filters = [{ type: 'RequestMirror', requestMirror: { backendRef: { name: 'copy', port: 80 } } }];
  await plane.client.create(HTTPRoute, {
    metadata,
    spec: { parentRefs: [{ name: 'web' }], rules: [{ filters }] },
  } as never);
  await vi.waitFor(async () => {
    const { parents } = (await plane.client.get(HTTPRoute, metadata)).status;
    expect(reasonsOf(parents[0]?.conditions)).toMatchObject({ ResolvedRefs: 'UnsupportedProtocol' });
  }, patience);
});

test('a GatewayClass of another controller is ignored', async () => {
  await plane.client.create(GatewayClass, {
    metadata: { name: 'theirs' },
    spec: { controllerName: 'example.com/gateways' },
  } as never);
  await createGateway({ gatewayClassName: 'theirs' });
  const classReasons = async (name: string) =>
    reasonsOf((await plane.client.get(GatewayClass, { name })).status.conditions);
  await vi.waitFor(
    async () => expect(await classReasons('gantry')).toMatchObject({ Accepted: 'Accepted' }),
    patience,
  );
  expect([await classReasons('theirs'), await gatewayReasons()]).toEqual([
    { Accepted: 'Pending' },
    { Accepted: 'Pending', Programmed: 'Pending' },
  ]);
});

test('the proxies can read only the Secrets that a Gantry Gateway references and is permitted to reference', async () => {
  const proxy = plane.clientAs({
    name: 'system:serviceaccount:kube-system:ingress',
    groups: ['system:serviceaccounts', 'system:authenticated'],
  });
  const read = (namespace: string, name: string) =>
    proxy.get(Secret, { namespace, name }).then(
      () => 'read',
      ({ reason }) => reason,
    );
  for (const namespace of ['default', 'kube-system'])
    await plane.client.create(Secret, { metadata: { namespace, name: 'cert' }, type: 'Opaque' } as never);
  const certificateRefs = [{ name: 'cert' }, { name: 'cert', namespace: 'kube-system' }];
  await createGateway({
    listeners: [{ name: 'https', port: 443, protocol: 'HTTPS', tls: { certificateRefs } }],
  });
  await vi.waitFor(async () => expect(await read('default', 'cert')).toBe('read'), patience);
  expect([await read('kube-system', 'cert'), await read('default', 'other')]).toEqual([
    'Forbidden',
    'Forbidden',
  ]);
  const { metadata } = await plane.client.create(ReferenceGrant, {
    metadata: { namespace: 'kube-system', name: 'cert' },
    spec: {
      from: [{ group: 'gateway.networking.k8s.io', kind: 'Gateway', namespace: 'default' }],
      to: [{ group: '', kind: 'Secret' }],
    },
  });
  await vi.waitFor(async () => expect(await read('kube-system', 'cert')).toBe('read'), patience);
  await plane.client.delete(ReferenceGrant, metadata);
  await vi.waitFor(async () => expect(await read('kube-system', 'cert')).toBe('Forbidden'), patience);
});
