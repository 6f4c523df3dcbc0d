/** Tests the live data of the overview against an in-process API server. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { deployerLabel } from '../../../api/kinds/applications/application-names.ts';
import { Job, Node } from '../../../api/kinds/resources.ts';
import { testCluster } from '../../../cluster/testing/test-cluster.ts';
import { measuredAgents } from '../../kit/measured-agents.ts';
import { ServedDashboard } from './served-dashboard.ts';

const gibibyte = 1024 ** 3;
/** The used disk space of each agent that answers, by its address. */
const disks = new Map<string, number | undefined>();
let served: ServedDashboard;

beforeEach(async () => {
  disks.clear();
  const agents = measuredAgents(
    async (address) => (disks.has(address) ? [] : undefined),
    (address) => disks.get(address),
  );
  served = await ServedDashboard.start({}, await testCluster({ nodeClient: agents }));
});
afterEach(() => served.stop());

async function addNode(name: string, address: string, disk: string): Promise<void> {
  const { client } = served.cluster;
  await client.create(Node, { metadata: { name }, spec: {} });
  const status = {
    addresses: [{ type: 'InternalIP', address }],
    daemonEndpoints: { kubeletEndpoint: { Port: 10250 } },
    capacity: { cpu: '2', memory: '1Gi', 'ephemeral-storage': disk },
  };
  await client.patch(Node, { name }, { type: 'merge', body: { status } }, { subresource: 'status' });
}

test('the usage sums the nodes that report, names the fullest disk, and follows changes', async () => {
  await addNode('large', '10.0.0.1', '100Gi');
  await addNode('small', '10.0.0.2', '10Gi');
  await addNode('silent', '10.0.0.3', '10Gi');
  await addNode('diskless', '10.0.0.4', '10Gi');
  disks
    .set('10.0.0.1', 50 * gibibyte)
    .set('10.0.0.2', 9 * gibibyte)
    .set('10.0.0.4', undefined);
  const { becomes } = await served.subscribe({ view: 'usage' });
  await becomes({
    result: {
      nodes: 4,
      reporting: 3,
      cpu: { used: 750, capacity: 6000 },
      memory: { used: 192 * 1024 ** 2, capacity: 3 * gibibyte },
      disk: { node: 'small', used: 9 * gibibyte, capacity: 10 * gibibyte },
    },
  });
  disks.set('10.0.0.2', gibibyte);
  await served.cluster.clock.advance(15_000);
  await becomes({ result: { disk: { node: 'large' } } });
});

test("a namespace's administrator gets the applications, but not the usage of nodes", async () => {
  await addNode('n1', '10.0.0.1', '10Gi');
  await served.grant('owner', 'admin');
  await (await served.subscribe({ view: 'usage' })).becomes({ result: { nodes: 1, reporting: 0 } });
  const usage = await served.subscribe({ view: 'usage' }, 'owner');
  await usage.becomes({ error: { reason: 'Forbidden' } });
  expect(usage.messages.filter(({ result }) => result)).toEqual([]);
  const query = { view: 'list', types: ['applications'], namespace: 'default' };
  await (await served.subscribe(query, 'owner')).becomes({ result: { total: 0 } });
});

test('a list of workloads can leave out the deployers', async () => {
  const spec = {
    type: 'Service' as const,
    template: { spec: { containers: [{ name: 'main', image: 'a' }] } },
  };
  for (const metadata of [{ name: 'shop' }, { name: 'shop-deployer', labels: { [deployerLabel]: 'shop' } }])
    await served.cluster.client.create(Job, { metadata: { namespace: 'default', ...metadata }, spec });
  const { becomes } = await served.subscribe({ view: 'list', types: ['jobs'], withoutDeployers: true });
  await becomes({ result: { rows: [{ name: 'shop' }] } });
});
