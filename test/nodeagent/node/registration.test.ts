/** Tests node registration, including labels that the node may not change and deleted nodes. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Node } from '../../../api/kinds/resources.ts';
import { hasReason } from '../../../api/meta/api-error.ts';
import type { Client } from '../../../client/client.ts';
import { type TestCluster, testCluster } from '../../../cluster/testing/test-cluster.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { nodeInfo } from '../../../nodeagent/node/machine.ts';
import type { NodeState } from '../../../nodeagent/node/node-status.ts';
import { Registration } from '../../../nodeagent/node/registration.ts';

const key = { name: 'n1' };

let cluster: TestCluster;
let registration: Registration;
let observed: Partial<NodeState>;
let events: string[];

beforeEach(async () => {
  cluster = await testCluster();
  [observed, events] = [{}, []];
});
afterEach(async () => {
  await registration.stop();
  await cluster.stop();
});

async function start(client: Client = nodeClient(), driver: 'oci' | 'unconfined' = 'oci'): Promise<void> {
  registration = new Registration({
    client,
    identity: {
      name: 'n1',
      address: '127.0.0.1',
      port: 1,
      labels: { disk: 'ssd' },
      allocatable: { cpu: '1' },
      capacity: { cpu: '1' },
      nodeInfo: await nodeInfo('oci'),
      driver,
      driverReason: 'it works',
    },
    observe: async () => ({ conditions: [], images: [], ...observed }),
    events: { record: (_node, { type, reason }) => void events.push(`${type} ${reason}`) },
    logger: silentLogger,
    clock: cluster.clock,
  });
  registration.start();
}

function nodeClient(of = cluster): Client {
  return of.clientAs({ name: 'system:node:n1', groups: ['system:nodes', 'system:authenticated'] });
}

async function node(of = cluster): Promise<Node | undefined> {
  try {
    return await of.client.get(Node, key);
  } catch (error) {
    if (hasReason(error, 'NotFound')) return undefined;
    throw error;
  }
}

const isReported = async (): Promise<boolean> => (await node())?.status?.capacity?.['cpu'] === '1';

it('a label that the agent may not set does not keep it from tainting an unconfined node', async () => {
  await cluster.client.create(Node, { metadata: { ...key, labels: { disk: 'hdd' } } });
  await start(nodeClient(), 'unconfined');
  await cluster.until(isReported);
  expect(await node()).toMatchObject({
    metadata: { labels: { disk: 'hdd' } },
    spec: { taints: expect.arrayContaining([expect.objectContaining({ key: 'gantry.dev/unconfined' })]) },
  });
});

it("the agent keeps its GPU labels and condition current, but not over Node Feature Discovery's labels", async () => {
  const [product, count] = ['nvidia.com/gpu.product', 'nvidia.com/gpu.count'];
  const annotations = { 'nfd.node.kubernetes.io/feature-labels': count };
  await cluster.client.create(Node, {
    metadata: { ...key, labels: { disk: 'hdd', [count]: '8' }, annotations },
  });
  const condition = {
    type: 'GPUsHealthy',
    status: 'False',
    reason: 'GPUUnhealthy',
    message: 'GPU 0',
  } as const;
  observed = { gpuLabels: { [product]: 'Tesla-T4', [count]: '2' }, conditions: [condition] };
  await start();
  await cluster.until(async () => events.length > 0);
  expect(events[0]).toBe('Warning GPUUnhealthy');
  expect((await node())?.metadata.labels).toMatchObject({ [product]: 'Tesla-T4', [count]: '8' });
  observed = { gpuLabels: { [product]: null } };
  registration.wake();
  await cluster.until(
    async () => !(await node())?.status.conditions?.some(({ type }) => type === condition.type),
  );
  expect((await node())?.metadata.labels?.[product]).toBeUndefined();
});

it('the agent reports its status even if the API server rejects labels that an operator changed', async () => {
  await cluster.client.create(Node, {
    metadata: { name: 'n1', labels: { disk: 'hdd' } },
    spec: {},
    status: {},
  });
  await start();
  await cluster.until(isReported);
  expect((await node())?.metadata.labels).toMatchObject({ disk: 'hdd' });
});

describe('a node that was deleted', () => {
  beforeEach(async () => {
    await start();
    await cluster.until(isReported);
    await cluster.client.delete(Node, key);
    await cluster.clock.advance(60_000);
  });

  it('registers again only when its agent restarts', async () => {
    expect(await node()).toBeUndefined();
    await registration.stop();
    await start();
    await cluster.until(isReported);
  });

  it('reports its status again once its Node object is recreated', async () => {
    await cluster.client.create(Node, { metadata: key, spec: { unschedulable: true }, status: {} });
    await cluster.until(isReported);
    expect((await node())?.spec.unschedulable).toBe(true);
  });
});

it('a node that is missing from a restored store registers again', async () => {
  const restored = await testCluster({ clock: cluster.clock });
  let current = cluster;
  const switching = new Proxy({} as Client, {
    get: (_target, verb) => {
      const client = nodeClient(current) as unknown as Record<
        string | symbol,
        (...call: unknown[]) => unknown
      >;
      return (...call: unknown[]) => client[verb]?.(...call);
    },
  });
  await start(switching);
  await cluster.until(isReported);
  for (let at = 0; at < 20; at++) await cluster.client.create(Node, { metadata: { name: `other-${at}` } });
  await cluster.clock.advance(20_000);
  current = restored;
  await cluster.server.close();
  await restored.until(async () => (await node(restored))?.status?.capacity);
  await restored.stop();
});

it("the agent labels a node that has NVIDIA GPUs, but keeps an administrator's value", async () => {
  const present = 'nvidia.com/gpu.present';
  observed = { gpuLabels: { [present]: 'true' } };
  await start();
  await cluster.until(async () => (await node())?.metadata.labels?.[present] === 'true');
  await cluster.client.patch(Node, key, {
    type: 'merge',
    body: { metadata: { labels: { [present]: 'false' } } },
  });
  observed = { gpuLabels: { [present]: 'true', 'nvidia.com/gpu.count': '1' } };
  await cluster.until(async () => {
    registration.wake();
    return (await node())?.metadata.labels?.['nvidia.com/gpu.count'] === '1';
  });
  expect((await node())?.metadata.labels?.[present]).toBe('false');
});
