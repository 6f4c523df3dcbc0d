import { expect, it, onTestFinished } from 'vitest';
import {
  ClusterRole,
  ClusterRoleBinding,
  ConfigMap,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
} from '../../../api/kinds/resources.ts';
import { affinityTo } from '../../../api/kinds/storage/volume-names.ts';
import { refuseRemainingClaims } from '../../../operations/nodes/remaining-volumes.ts';
import { type CommandLine, commandLine } from '../command-line.ts';

/** Starts a cluster with the node `old`, which holds the volume of the claim shop/data. */
async function start(): Promise<CommandLine> {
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
  return line;
}

it('remove keeps the volumes of a node, and names their claims', async () => {
  const line = await start();
  const { client } = line.cluster;
  const { code, err } = await line.gantry('remove node/old');
  expect([code, err]).toEqual([
    0,
    expect.stringMatching(/pvc-1 \(.*claim shop\/data\) stays on the removed machine/),
  ]);
  expect((await client.get(PersistentVolume, { name: 'pvc-1' })).metadata.deletionTimestamp).toBeUndefined();
});

it.each([
  ['volumes', [], /whether node old holds the data of volumes.* may not list persistentvolumes$/],
  ['claims', ['persistentvolumes'], /pvc-1 \(claim shop\/data\).* may not list persistentvolumeclaims/],
])('a user who may not list %s can remove a node, and is warned once', async (_what, storage, warning) => {
  const line = await start();
  const { client } = line.cluster;
  const body = { status: { conditions: [{ type: 'Ready', status: 'True' }] } };
  await client.patch(Node, { name: 'old' }, { type: 'merge', body }, { subresource: 'status' });
  const metadata = { name: 'remover' };
  const resources = ['nodes', 'nodes/removal', 'tasks', 'jobs', 'configmaps', ...storage];
  await client.create(ClusterRole, { metadata, rules: [{ apiGroups: ['*'], resources, verbs: ['*'] }] });
  await client.create(ClusterRoleBinding, {
    metadata,
    subjects: [{ kind: 'User', name: 'remover' }],
    roleRef: { kind: 'ClusterRole', name: 'remover' },
  });
  const user = { name: 'remover', groups: ['system:authenticated'] };
  const { code, err } = await line.gantry('remove node/old', { user, isInteractive: true });
  expect([code, (await client.list(Node)).items], err).toEqual([0, []]);
  expect(err.match(/^Warning: cannot check.*/gm)).toEqual([expect.stringMatching(warning)]);
});

it('a claim keeps its node in the cluster, unless it is ephemeral or being deleted', async () => {
  const { client } = (await start()).cluster;
  const task = { apiVersion: 'gantry.dev/v1', kind: 'Task', name: 'user', uid: 'u2', controller: true };
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  const volume = await client.get(PersistentVolume, { name: 'pvc-1' });
  for (const name of ['lasting', 'ephemeral', 'deleted']) {
    const ownerReferences = name === 'ephemeral' ? [task] : [];
    const draft = { namespace: 'default', name, ownerReferences, finalizers: ['example.com/hold'] };
    const { metadata } = await client.create(PersistentVolumeClaim, { metadata: draft, spec } as never);
    const claimRef = { namespace: 'default', name, uid: metadata.uid };
    await client.create(PersistentVolume, {
      metadata: { name },
      spec: { ...volume.spec, claimRef },
    } as never);
    if (name === 'deleted') await client.delete(PersistentVolumeClaim, metadata);
  }
  await expect(refuseRemainingClaims({ client, onUnchecked: () => {} }, 'old')).rejects.toThrow(
    'because claim default/lasting did not move',
  );
});

it('a removal revokes the certificates of a node that has joined again, but not of one that does not exist', async () => {
  const { client, clock } = (await start()).cluster;
  const remove = () => client.raw('/api/v1/nodes/old/removal', { method: 'POST', body: {} });
  const removedAt = async () =>
    (await client.get(ConfigMap, { namespace: 'kube-system', name: 'removed-node-old' })).data?.['removedAt'];
  await client.raw('/api/v1/nodes/old/removal', { method: 'POST', body: { dryRun: ['All'] } });
  await expect(removedAt()).rejects.toMatchObject({ reason: 'NotFound' });
  await remove();
  const first = await removedAt();
  await clock.advance(5000);
  await expect(remove()).rejects.toMatchObject({ reason: 'NotFound' });
  expect(await removedAt()).toBe(first);
  await client.create(Node, { metadata: { name: 'old' } });
  await remove();
  expect(Date.parse((await removedAt())!)).toBeGreaterThan(Date.parse(first!));
});
