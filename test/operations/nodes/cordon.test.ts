import { expect, test } from 'vitest';
import { leavingAnnotation } from '../../../api/kinds/nodes/cordon-owner.ts';
import { Node, NodePool } from '../../../api/kinds/resources.ts';
import { testCluster } from '../../../cluster/testing/test-cluster.ts';
import { setUnschedulable } from '../../../operations/nodes/cordon.ts';

test('a node cannot be uncordoned while its pool removes it', async ({ onTestFinished }) => {
  const cluster = await testCluster();
  onTestFinished(() => cluster.stop());
  const { client } = cluster;
  const provider = { command: ['cloud'] };
  const spec = { max: 1, template: { cpu: '4', memory: '8Gi' }, provision: provider, release: provider };
  const { metadata } = await client.create(NodePool, { metadata: { name: 'extra' }, spec });
  await client.create(Node, {
    metadata: { name: 'n1', annotations: { [leavingAnnotation]: 'extra' } },
    spec: { unschedulable: true },
  });
  const uncordonWhile = async (phase: string) => {
    const status = { machines: [{ id: 'm1', node: 'n1', phase, since: '2030-01-01T00:00:00Z' }] };
    await client.patch(NodePool, metadata, { type: 'merge', body: { status } }, { subresource: 'status' });
    return setUnschedulable(client, 'n1', false);
  };
  await expect(uncordonWhile('Leaving')).rejects.toThrow('nodepool/extra is removing node n1');
  expect(await uncordonWhile('Joined')).toMatchObject({ changed: true });
});
