/**
 * Tests the node IPAM controller against the real API server. The tests report node status in place of the
 * node agents.
 */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { ConfigMap, Node } from '../../../../api/kinds/resources.ts';
import { patience } from '../../../kit/eventually.ts';
import { ControlPlane } from '../../control-plane.ts';

const record = { namespace: 'kube-system', name: 'gantry-node-ranges' };
let plane: ControlPlane;

beforeEach(async () => {
  plane = await ControlPlane.start();
  plane.startControllers(undefined, { isChosen: (name) => name === 'node-ipam' });
});
afterEach(() => plane.stop());

async function join(name: string, last: number): Promise<void> {
  await plane.client.create(Node, { metadata: { name } });
  const conditions = [{ type: 'TaskNetworks', status: 'False', reason: 'AwaitsAddresses' }];
  const addresses = [{ type: 'InternalIP', address: `192.0.2.${last}` }];
  const body = { status: { conditions, addresses } };
  await plane.client.patch(Node, { name }, { type: 'merge', body }, { subresource: 'status' });
}

const specOf = async (name: string) => (await plane.client.get(Node, { name })).spec;
const recorded = async () => (await plane.client.get(ConfigMap, record)).data;

test('nodes that join concurrently get distinct pod CIDRs, which are released when the nodes are deleted', async () => {
  await Promise.all(['a', 'b', 'c'].map((name, index) => join(name, index + 1)));
  await vi.waitFor(async () => {
    const specs = await Promise.all(['a', 'b', 'c'].map(specOf));
    const ranges = specs.map(({ podCIDR }) => podCIDR);
    expect([...ranges].sort()).toEqual(['10.64.0.0/24', '10.64.1.0/24', '10.64.2.0/24']);
    expect(specs.map(({ podCIDRs }) => podCIDRs?.[0])).toEqual(ranges);
  }, patience);
  const { podCIDR } = await specOf('b');
  expect(await recorded()).toMatchObject({ b: `${podCIDR} via 192.0.2.2` });
  await plane.client.delete(Node, { name: 'b' });
  await vi.waitFor(async () => expect(Object.keys((await recorded()) ?? {})).toEqual(['a', 'c']), patience);
});

test('the allocation ConfigMap is recreated when it is deleted', async () => {
  await join('a', 1);
  await vi.waitFor(recorded, patience);
  await plane.client.delete(ConfigMap, record);
  await vi.waitFor(
    async () => expect(await recorded()).toEqual({ a: '10.64.0.0/24 via 192.0.2.1' }),
    patience,
  );
});
