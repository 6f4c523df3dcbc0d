/** Tests which nodes `gantry image` queries. Image handling itself is tested in test/e2e/one-node/images.suite.ts. */
import { Readable } from 'node:stream';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Node } from '../../api/kinds/resources.ts';
import type { CommandContext } from '../../cli/command.ts';
import { listNodeImages } from '../../cli/images/node-images.ts';
import { type TestCluster, testCluster } from '../../cluster/testing/test-cluster.ts';

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await testCluster();
});
afterAll(() => cluster.stop());

async function createNode(name: string, ready: 'True' | 'Unknown', hasAgent = true): Promise<void> {
  const node = await cluster.client.create(Node, { metadata: { name } });
  const lastTransitionTime = '2030-01-01T00:00:00Z';
  const conditions = [{ type: 'Ready', status: ready, reason: 'Told', message: '', lastTransitionTime }];
  const agent = hasAgent ? { daemonEndpoints: { kubeletEndpoint: { Port: 10250 } } } : {};
  await cluster.client.updateStatus(Node, { ...node, status: { ...node.status, ...agent, conditions } });
}

async function list(node: string[] = []): Promise<{ out: string; err: string }> {
  const told = { out: '', err: '' };
  const item = {
    names: ['busybox:latest'],
    digest: 'sha256:0123456789abcdef',
    sizeBytes: 3_217_430,
    users: [],
  };
  const requestNode = async ({ metadata }: Node): Promise<Readable> => {
    if (metadata.name !== 'n1') throw new Error(`${metadata.name} cannot be reached`);
    return Readable.from([Buffer.from(JSON.stringify({ store: 'one', items: [item] }))]);
  };
  const context = {
    io: { out: (text: string) => (told.out += text), err: (text: string) => (told.err += text) },
    session: async () => ({ client: cluster.client, requestNode }),
  };
  await listNodeImages(context as unknown as CommandContext, [], { node });
  return told;
}

test('image list warns about nodes that are not ready and skips simulated nodes', async () => {
  await createNode('n1', 'True');
  await createNode('n2', 'Unknown');
  await createNode('sim-1', 'True', false);
  const { out, err } = await list();
  expect(out).toMatch(/busybox:latest +sha256:0123456789ab +4Mi +n1 /);
  expect(err).toBe('Warning: skipping nodes that are not ready: n2\n');
  await expect(list(['n2'])).rejects.toThrow('n2 cannot be reached');
  await expect(list(['n3'])).rejects.toThrow('nodes "n3" not found');
});
