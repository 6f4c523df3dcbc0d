import { expect, it, onTestFinished } from 'vitest';
import { Node, PersistentVolume } from '../../../api/kinds/resources.ts';
import { affinityTo } from '../../../api/kinds/storage/volume-names.ts';
import { commandLine } from '../command-line.ts';

it('remove keeps the volumes of a node, and names their claims', async () => {
  const line = await commandLine();
  onTestFinished(() => line.stop());
  const { client } = line.cluster;
  await client.create(Node, { metadata: { name: 'old' } });
  const spec = {
    accessModes: ['ReadWriteOnce'],
    capacity: { storage: '1Gi' },
    local: { path: '/data' },
    nodeAffinity: affinityTo('old'),
    claimRef: { namespace: 'shop', name: 'data', uid: 'u1' },
  };
  await client.create(PersistentVolume, { metadata: { name: 'pvc-1' }, spec } as never);
  const { code, err } = await line.gantry('remove node/old');
  expect([code, err]).toEqual([
    0,
    expect.stringMatching(/pvc-1 \(.*claim shop\/data\) stays on the removed machine/),
  ]);
  expect((await client.get(PersistentVolume, { name: 'pvc-1' })).metadata.deletionTimestamp).toBeUndefined();
});
