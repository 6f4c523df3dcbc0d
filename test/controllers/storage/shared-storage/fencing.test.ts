// @module-tag ci
/** Tests that a ReadWriteOnce shared volume reaches another node only after Ceph has fenced the previous one. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Node, RoleBinding, Task, VolumeAttachment } from '../../../../api/kinds/resources.ts';
import { sharedProvisioner } from '../../../../api/kinds/storage/shared-storage.ts';
import type { Client } from '../../../../client/client.ts';
import { FaultyClient } from '../../../../client/testing/index.ts';
import { forgetAttachment, mountWhileAttached } from '../../../../nodeagent/volumes/cephfs-attachment.ts';
import { enableSharedStorage } from '../../../../operations/volumes/enable-shared-storage.ts';
import { StorageCluster } from './storage-cluster.ts';

let cluster: StorageCluster;
let directory: string;
let volume: string;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'gantry-fencing-'));
  cluster = await StorageCluster.open();
  await enableSharedStorage(cluster.client, {});
  await cluster.startOperator();
  await cluster.createClaim('data', '1Gi', { accessModes: ['ReadWriteOnce', 'ReadOnlyMany'] });
  volume = (await cluster.untilBound('data')).spec.volumeName ?? '';
  await startTask('old', 'n1');
  await untilAttached('n1');
  await mountOn('n1');
  cluster.ceph.mount(1, 'n1', volume);
  cluster.ceph.mount(2, 'n1', 'another-volume');
});
afterEach(async () => {
  await cluster.close();
  rmSync(directory, { recursive: true });
});

async function startTask(name: string, node: string): Promise<void> {
  await cluster.client.create(Task, {
    metadata: { namespace: 'default', name },
    spec: {
      containers: [{ name: 'main', command: ['true'] }],
      volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }],
    },
  });
  const binds = [{ namespace: 'default', name, node }];
  const [error] = await cluster.client.commit({ mode: 'Incremental', binds });
  if (error) throw error;
}

const old = { namespace: 'default', name: 'old' };
/** Only controllers and agents can remove a task at once. */
const removeTask = (): Promise<unknown> =>
  cluster.plane.controllersClient().delete(Task, old, { gracePeriodSeconds: 0 });
const attachments = async (): Promise<VolumeAttachment[]> =>
  (await cluster.client.list(VolumeAttachment)).items;
const untilAttached = (node: string): Promise<unknown> =>
  cluster.api.until(async () =>
    (await attachments()).some(({ spec, status }) => spec.nodeName === node && status?.attached),
  );
const untilDetaching = (): Promise<unknown> =>
  cluster.api.until(async () => (await attachments())[0]?.metadata.deletionTimestamp);
const fencing = (): string[] => cluster.ceph.commands.filter((command) => /blocklist|evict/.test(command));

function loseNode(): Promise<unknown> {
  const body = { status: { conditions: [{ type: 'Ready', status: 'Unknown' }] } };
  return cluster.client.patch(Node, { name: 'n1' }, { type: 'merge', body }, { subresource: 'status' });
}

interface MountOptions {
  client?: Client;
  mount?: () => Promise<void>;
}

/** Does what a node's agent does before it starts a container. */
async function mountOn(node: string, { client, mount = async () => {} }: MountOptions = {}): Promise<void> {
  const mountPoint = join(directory, node);
  const unmount = (): Promise<void> => {
    cluster.ceph.sessions = [];
    return forgetAttachment(mountPoint);
  };
  let isDone = false;
  const id = { driver: sharedProvisioner, volumeHandle: volume };
  const work = mountWhileAttached(
    { volume: id, mountPoint, mount, unmount, signal: new AbortController().signal },
    { node, client: client ?? cluster.plane.clientOfNode(node), clock: cluster.api.clock },
  );
  void Promise.allSettled([work]).then(() => {
    isDone = true;
  });
  await cluster.api.until(() => isDone);
  return work;
}

it.each([
  ['a controller removes its task', loseNode],
  ['it is deleted', () => cluster.client.delete(Node, { name: 'n1' })],
])('fences an unreachable node before another one mounts the volume, when %s', async (_when, lose) => {
  cluster.ceph.serverState = 'up:replay';
  await lose();
  await removeTask();
  await startTask('new', 'n2');
  await cluster.untilEvent('failed to detach it: Ceph has no active metadata server');
  await expect(mountOn('n2')).rejects.toThrow('not attached to node n2 yet');
  cluster.ceph.serverState = 'up:active';
  await untilAttached('n2');
  expect(fencing().slice(0, 2)).toEqual([
    'osd blocklist add 192.0.2.1:0/1',
    'tell mds.shared:0 client evict id=1',
  ]);
  await mountOn('n2');
});

it('keeps the volume on an unreachable node whose task a user deletes by force', async () => {
  await loseNode();
  await cluster.client.delete(Task, old, { gracePeriodSeconds: 0 });
  await expect(startTask('new', 'n2')).rejects.toThrow('in use on node n1');
  await expect(mountOn('n2')).rejects.toThrow('not attached');
  expect(fencing()).toEqual([]);
});

it('lets a ready node unmount by itself', async () => {
  await removeTask();
  await startTask('new', 'n2');
  await expect(mountOn('n2')).rejects.toThrow('not attached');
  cluster.ceph.sessions.shift();
  await untilAttached('n2');
  expect(fencing()).toEqual([]);
});

it("does not evict the mount that a node's next task would otherwise keep", async () => {
  await removeTask();
  await untilDetaching();
  await startTask('new', 'n1');
  await mountOn('n1');
  expect(fencing()).toEqual([]);
});

it('evicts only that volume from a ready node that does not unmount, despite a crash of the operator', async () => {
  await cluster.stopOperator();
  const faulty = new FaultyClient(cluster.operatorClient());
  await cluster.startOperator(
    faulty.inject({ verb: 'update', kind: 'VolumeAttachment', fault: 'crashBefore' }).client,
  );
  await removeTask();
  await startTask('new', 'n2');
  await cluster.api.until(() => faulty.crashed);
  await cluster.stopOperator();
  await cluster.startOperator();
  await untilAttached('n2');
  expect(cluster.ceph.sessions.map(({ id }) => id)).toEqual([2]);
});

it('refuses a mount that was made while the volume was being detached', async () => {
  const mount = async (): Promise<void> => {
    await cluster.client.delete(VolumeAttachment, (await attachments())[0]!.metadata);
  };
  await expect(mountOn('n1', { mount })).rejects.toThrow('detached from node n1 while it was being mounted');
});

it('restarts a container without the API server only on the mount that it had', async () => {
  const client = { get: () => Promise.reject(new Error('unreachable')) } as unknown as Client;
  await mountOn('n1', { client });
  const mount = (): Promise<void> => forgetAttachment(join(directory, 'n1'));
  await expect(mountOn('n1', { client, mount })).rejects.toThrow('unreachable');
});

it('lets neither a tenant nor a node remove an attachment', async () => {
  await cluster.client.create(RoleBinding, {
    metadata: { namespace: 'default', name: 'tenant' },
    subjects: [{ kind: 'User', name: 'tenant' }],
    roleRef: { kind: 'ClusterRole', name: 'admin' },
  });
  const tenant = cluster.api.clientAs({ name: 'tenant', groups: ['system:authenticated'] });
  const { metadata } = (await attachments())[0]!;
  for (const user of [tenant, cluster.plane.clientOfNode('n2')])
    await expect(user.delete(VolumeAttachment, metadata)).rejects.toMatchObject({ reason: 'Forbidden' });
});
