/**
 * Tests the NetworkPolicy controllers against the real API server. The tests report task status in place of
 * the node agents.
 */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { EndpointSlice, Event, Namespace, NetworkPolicy, Task } from '../../../../api/kinds/resources.ts';
import { patience } from '../../../kit/eventually.ts';
import { ControlPlane } from '../../control-plane.ts';

let plane: ControlPlane;

beforeEach(async () => {
  plane = await ControlPlane.start();
  plane.startControllers(undefined, { isChosen: (name) => name.startsWith('network-') });
});
afterEach(() => plane.stop());

async function run(
  name: string,
  address: string,
  {
    namespace = 'default',
    port = 80,
    ...more
  }: { namespace?: string; port?: number; hostNetwork?: boolean } = {},
): Promise<void> {
  const ports = [{ name: 'http', containerPort: port }];
  const containers = [{ name: 'main', command: ['true'], ports }];
  await plane.client.create(Task, {
    metadata: { namespace, name, labels: { app: 'web' } },
    spec: { hostNetwork: false, containers, ...more },
  });
  const body = { status: { addresses: [address] } };
  await plane.client.patch(Task, { namespace, name }, { type: 'merge', body }, { subresource: 'status' });
}

const allow = (name: string, spec: object): Promise<NetworkPolicy> =>
  plane.client.create(NetworkPolicy, { metadata: { namespace: 'default', name }, spec });

/** Returns the addresses and ports of each EndpointSlice. */
async function slices(): Promise<string[]> {
  const { items } = await plane.client.list(EndpointSlice, { namespace: 'kube-system' });
  return items
    .map(({ endpoints, ports }) => {
      const addresses = endpoints.map((endpoint) => endpoint.addresses[0]).sort();
      return [...addresses, ...ports.map(({ port }) => `:${port}`)].join(' ');
    })
    .sort();
}

const settle = (expected: string[]) =>
  vi.waitFor(async () => expect(await slices()).toEqual(expected), patience);

test("a pod that still has its node's address is not an allowed peer, which would admit everything on that node", async () => {
  await run('waiting', '10.0.0.1');
  await run('running', '10.64.0.1');
  for (const name of ['waiting', 'running']) {
    const hostIP = { type: 'merge', body: { status: { hostIP: '10.0.0.1' } } } as const;
    await plane.client.patch(Task, { namespace: 'default', name }, hostIP, { subresource: 'status' });
  }
  await allow('one', { ingress: [{ from: [{ podSelector: { matchLabels: { app: 'web' } } }] }] });
  await settle(['10.64.0.1']);
});

test('rules with the same pod selector share one peer group, which is deleted with the last rule', async () => {
  await run('a', '10.64.0.1');
  const web = { podSelector: { matchLabels: { app: 'web' } } };
  await allow('one', { ingress: [{ from: [web] }] });
  await allow('two', { egress: [{ to: [web] }] });
  await settle(['10.64.0.1']);
  await run('b', '10.64.0.2');
  await settle(['10.64.0.1 10.64.0.2']);
  const labels = { type: 'merge', body: { metadata: { labels: { app: 'db' } } } } as const;
  await plane.client.patch(Task, { namespace: 'default', name: 'a' }, labels);
  await settle(['10.64.0.2']);
  await plane.client.delete(NetworkPolicy, { namespace: 'default', name: 'one' });
  await run('c', '10.64.0.3');
  await settle(['10.64.0.2 10.64.0.3']);
  await plane.client.delete(NetworkPolicy, { namespace: 'default', name: 'two' });
  await settle([]);
});

test('relabeling a namespace adds its pods to a peer group or removes them', async () => {
  await plane.client.create(Namespace, { metadata: { name: 'shop' } });
  await run('a', '10.64.0.1', { namespace: 'shop' });
  await allow('p', { ingress: [{ from: [{ namespaceSelector: { matchLabels: { team: 'x' } } }] }] });
  const label = (team: string | null) =>
    plane.client.patch(
      Namespace,
      { name: 'shop' },
      { type: 'merge', body: { metadata: { labels: { team } } } },
    );
  await label('x');
  await settle(['10.64.0.1']);
  await label(null);
  await settle([]);
});

test("a named port in an egress rule resolves to each pod's port number", async () => {
  await run('a', '10.64.0.1', { port: 80 });
  await run('b', '10.64.0.2', { port: 81 });
  await run('c', '10.64.0.3', { port: 80 });
  await allow('p', { egress: [{ ports: [{ port: 'http' }] }] });
  await settle(['10.64.0.1 10.64.0.3 :80', '10.64.0.2 :81']);
});

test('a policy that selects host-network tasks gets one SharedNetwork event', async () => {
  await run('a', '192.0.2.1', { hostNetwork: true });
  await allow('p', {});
  const events = async () => {
    const { items } = await plane.client.list(Event, { namespace: 'default' });
    return items.map(({ reason, count, message }) => ({ reason, count, message }));
  };
  const told = [{ reason: 'SharedNetwork', count: 1, message: expect.stringContaining('such as a;') }];
  await vi.waitFor(async () => expect(await events()).toEqual(told), patience);
  await run('b', '192.0.2.1', { hostNetwork: true });
  await run('c', '10.64.0.1');
  await allow('q', { podSelector: {}, ingress: [{ from: [{ podSelector: {} }] }] });
  await settle(['10.64.0.1']);
  expect((await events()).every(({ count }) => count === 1)).toBe(true);
});
