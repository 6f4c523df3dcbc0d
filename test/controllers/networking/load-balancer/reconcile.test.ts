/**
 * Tests the load balancer controller against the real API server, including which node announces an address
 * after a node fails.
 */
import { beforeEach, expect, it, vi } from 'vitest';
import { ConfigMap, EndpointSlice, Event, Lease, Node, Service } from '../../../../api/kinds/resources.ts';
import {
  announcingNodeAnnotation,
  pendingCondition,
  poolRecord,
  withLoadBalancerAddresses,
} from '../../../../api/kinds/services/load-balancer.ts';
import { serviceNameLabel } from '../../../../api/kinds/services/service-labels.ts';
import { ApiError } from '../../../../api/meta/api-error.ts';
import { conditionOf } from '../../../../api/meta/conditions.ts';
import { microTimestamp } from '../../../../api/meta/object-meta.ts';
import { ControllerRuntime } from '../../../../client/runtime.ts';
import { type TestCluster, testCluster } from '../../../../cluster/testing/test-cluster.ts';
import { parsePool } from '../../../../controllers/networking/load-balancer/address-pool.ts';
import { loadBalancerController } from '../../../../controllers/networking/load-balancer/reconcile.ts';
import { silentLogger } from '../../../../lib/logger.ts';

const controllers = { name: 'system:gantry-controllers', groups: ['system:gantry', 'system:authenticated'] };
let cluster: TestCluster;
let runtime: ControllerRuntime;

beforeEach(async () => {
  cluster = await testCluster();
  return async () => {
    await runtime.stop({ graceMs: 0 });
    await cluster.stop();
  };
});

/** Starts the controller. The API server rejects status updates for the Service named `refused`. */
async function run(pool?: string, refused?: string): Promise<void> {
  const { clock, random } = cluster;
  const client = cluster.clientAs(controllers);
  const updateStatus = client.updateStatus.bind(client);
  vi.spyOn(client, 'updateStatus').mockImplementation((resource, object) =>
    object.metadata.name === refused
      ? Promise.reject(new ApiError('Invalid', 'a webhook says no'))
      : updateStatus(resource, object),
  );
  runtime = new ControllerRuntime({ logger: silentLogger, client, clock, random, component: 'test' });
  runtime.add(loadBalancerController(pool === undefined ? undefined : parsePool(pool)));
  const running = runtime.start();
  await cluster.until(() => runtime.hasSynced);
  await running;
}

const at = (name: string) => ({ namespace: 'default', name });

async function expose(name: string, more: object = {}): Promise<void> {
  const spec = { type: 'LoadBalancer', ports: [{ port: 80 }], ...more };
  await cluster.client.create(Service, { metadata: at(name), spec } as never);
}

const addressOf = async (name: string): Promise<string | undefined> =>
  (await cluster.client.get(Service, at(name))).status.loadBalancer?.ingress?.[0]?.ip;

const announcingNode = async (): Promise<string | undefined> =>
  (await cluster.client.get(Service, at('web'))).metadata.annotations?.[announcingNodeAnnotation];

/** Renews the node's Lease, with the annotations that mark the node as able to announce addresses. */
async function renew(name: string): Promise<void> {
  const metadata = {
    namespace: 'kube-node-lease',
    name,
    annotations: {
      'gantry.dev/links': `192.0.2.0/24${name === 'public' ? ',192.0.2.2/32' : ''}`,
      'gantry.dev/answers': 'true',
    },
  };
  const spec = {
    holderIdentity: name,
    leaseDurationSeconds: 20,
    renewTime: microTimestamp(cluster.clock.now()),
  };
  const body = { apiVersion: 'coordination.k8s.io/v1', kind: 'Lease', metadata, spec };
  await cluster.client.patch(Lease, metadata, { type: 'apply', body, fieldManager: 'agent', force: true });
}

/** Advances the clock while only these nodes renew their leases. */
async function renewFor(seconds: number, nodes: readonly string[]): Promise<void> {
  for (let second = 0; second < seconds; second++) {
    for (const name of nodes) await renew(name);
    await cluster.clock.advance(1_000);
  }
}

/** Gives the service `web` one endpoint on each node, ready or not. */
async function setEndpoints(readyByNode: Record<string, boolean>): Promise<void> {
  const metadata = { ...at('web'), labels: { [serviceNameLabel]: 'web' } };
  const endpoints = Object.entries(readyByNode).map(([nodeName, ready], index) => ({
    addresses: [`10.88.${index}.2`],
    nodeName,
    conditions: { ready },
  }));
  const body = {
    apiVersion: 'discovery.k8s.io/v1',
    kind: 'EndpointSlice',
    metadata,
    addressType: 'IPv4',
    endpoints,
  };
  await cluster.client.patch(EndpointSlice, metadata, { type: 'apply', body, fieldManager: 'test' });
}

/** Stops the controller, and starts a new one after every lease has expired. */
async function restart(pool: string): Promise<void> {
  await runtime.stop({ graceMs: 0 });
  await cluster.clock.advance(60_000);
  await run(pool);
}

async function addNode(name: string): Promise<void> {
  await cluster.client.create(Node, { metadata: { name } });
  const body = { status: { conditions: [{ type: 'Ready', status: 'True' }] } };
  await cluster.client.patch(Node, { name }, { type: 'merge', body }, { subresource: 'status' });
  await renew(name);
}

it('without an address pool a Service stays pending with an event, until the pool ConfigMap is created', async () => {
  await run();
  await expose('web');
  const [event] = await cluster.until(async () => {
    const { items } = await cluster.client.list(Event, { namespace: 'default' });
    return items.length > 0 ? items : undefined;
  });
  expect(event).toMatchObject({
    reason: 'AllocationFailed',
    message: expect.stringContaining('--load-balancer-addresses'),
  });
  await cluster.client.create(ConfigMap, { metadata: { ...poolRecord }, data: { addresses: '192.0.2.7' } });
  await cluster.until(async () => (await addressOf('web')) === '192.0.2.7');
});

it('a Service reports that the pool is exhausted until it gets an address or stops being a LoadBalancer', async () => {
  await run('192.0.2.200');
  await expose('web');
  await cluster.until(() => addressOf('web'));
  for (const name of ['shop', 'blog']) await expose(name);
  const why = async (name: string): Promise<string | undefined> =>
    conditionOf((await cluster.client.get(Service, at(name))).status.conditions, pendingCondition)?.message;
  for (const name of ['shop', 'blog']) expect(await cluster.until(() => why(name))).toContain('are in use');
  expect(await why('web')).toBeUndefined();
  await cluster.client.patch(Service, at('blog'), { type: 'merge', body: { spec: { type: 'NodePort' } } });
  await cluster.client.delete(Service, at('web'));
  await cluster.until(async () => (await why('shop')) === undefined && (await why('blog')) === undefined);
  expect(await addressOf('shop')).toBe('192.0.2.200');
});

it('an event reports that no node announces the address because there is no ready endpoint', async () => {
  await addNode('n1');
  await run('192.0.2.200');
  await expose('web', { externalTrafficPolicy: 'Local' });
  const event = await cluster.until(async () => {
    const { items } = await cluster.client.list(Event, { namespace: 'default' });
    return items.find(({ reason }) => reason === 'NodeAssigned');
  });
  expect(event.message).toContain('has a ready endpoint');
});

it('the API server rejects an address that another Service already has', async () => {
  await run('192.0.2.200-192.0.2.201');
  await expose('web');
  await cluster.until(() => addressOf('web'));
  await expose('shop');
  await cluster.until(() => addressOf('shop'));
  const shop = await cluster.client.get(Service, at('shop'));
  const same = withLoadBalancerAddresses(
    shop,
    { addresses: [(await addressOf('web')) ?? ''], node: undefined },
    0,
  );
  await expect(cluster.client.updateStatus(Service, same)).rejects.toThrow('is already allocated');
  await cluster.client.delete(Service, at('web'));
  await cluster.client.updateStatus(Service, same);
});

it('a shared address stays reserved when its first Service is deleted while the controller is down', async () => {
  const loadBalancerIP = '192.0.2.200';
  await run(loadBalancerIP);
  await expose('web', { loadBalancerIP });
  await cluster.until(() => addressOf('web'));
  await expose('shop', { loadBalancerIP, ports: [{ port: 81 }] });
  expect(await cluster.until(() => addressOf('shop'))).toBe(loadBalancerIP);
  await runtime.stop({ graceMs: 0 });
  await cluster.client.delete(Service, at('web'));
  const metadata = { namespace: 'kube-public', name: 'other' };
  const spec = { type: 'LoadBalancer', loadBalancerIP, ports: [{ port: 82 }] };
  await cluster.client.create(Service, { metadata, spec } as never);
  await run(loadBalancerIP);
  const other = await cluster.until(async () => {
    const service = await cluster.client.get(Service, metadata);
    return conditionOf(service.status.conditions, pendingCondition) && service;
  });
  expect(await addressOf('shop')).toBe(loadBalancerIP);
  const same = withLoadBalancerAddresses(other, { addresses: [loadBalancerIP], node: undefined }, 0);
  await expect(cluster.client.updateStatus(Service, same)).rejects.toThrow('is already allocated');
});

it('another node announces the address within seconds of a node failure, even while another Service fails to update', async () => {
  for (const name of ['n1', 'n2']) await addNode(name);
  await run('192.0.2.200-192.0.2.201', 'bad');
  await expose('web');
  await cluster.until(() => addressOf('web'));
  await expose('bad');
  const first = await cluster.until(announcingNode);
  const other = first === 'n1' ? 'n2' : 'n1';
  await renewFor(8, ['n1', 'n2']);
  expect(await announcingNode()).toBe(first);
  await renewFor(8, [other]);
  expect(await announcingNode()).toBe(other);
  expect(await addressOf('web')).toBe('192.0.2.200');
  const { items } = await cluster.client.list(Event, { namespace: 'default' });
  const said = items.filter(({ involvedObject }) => involvedObject.name === 'bad');
  expect(said.map(({ message, count }) => [message, count])).toEqual([['a webhook says no', 1]]);
});

it('an address stays on its node after a cluster restart, although another node reports first', async () => {
  await addNode('n2');
  await run('192.0.2.200');
  await expose('web');
  expect(await cluster.until(announcingNode)).toBe('n2');
  await addNode('n1');
  await restart('192.0.2.200');
  await renewFor(4, ['n1']);
  await renewFor(8, ['n1', 'n2']);
  expect(await announcingNode()).toBe('n2');
});

it('with externalTrafficPolicy Local, the first node with a ready endpoint after a restart takes the address and keeps it', async () => {
  for (const name of ['n1', 'n2']) await addNode(name);
  await setEndpoints({ n1: false, n2: true });
  await run('192.0.2.200');
  await expose('web', { externalTrafficPolicy: 'Local' });
  expect(await cluster.until(announcingNode)).toBe('n2');
  await restart('192.0.2.200');
  // n2 is healthy, but cannot serve a connection until its own endpoint is ready.
  await setEndpoints({ n1: true, n2: false });
  await renewFor(2, ['n1', 'n2']);
  expect(await announcingNode()).toBe('n1');
  // Moving back would end the connections through n1.
  await setEndpoints({ n1: true, n2: true });
  await renewFor(8, ['n1', 'n2']);
  expect(await announcingNode()).toBe('n1');
});

it("no other node announces a machine's own address, even while that machine's agent is down", async () => {
  const others = ['n1', 'n2', 'n3'];
  for (const name of [...others, 'public']) await addNode(name);
  await run('192.0.2.2');
  await expose('web');
  await renewFor(3, [...others, 'public']);
  expect(await announcingNode()).toBe('public');
  await renewFor(30, others);
  expect([await addressOf('web'), await announcingNode()]).toEqual(['192.0.2.2', undefined]);
});
