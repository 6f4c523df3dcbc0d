/** Tests the attach and detach controllers against the real API server. The test plays the agents. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { CSINode, Event, Node, RoleBinding, VolumeAttachment } from '../../../../api/kinds/resources.ts';
import { sha256 } from '../../../../api/kinds/storage/csi-volumes.ts';
import type { Client } from '../../../../client/client.ts';
import { eventually } from '../../../kit/eventually.ts';
import { CsiCluster, driverName, uses } from '../../../nodeagent/volumes/csi/csi-cluster.ts';

let cluster: CsiCluster;
beforeEach(async () => {
  cluster = await CsiCluster.start();
  for (const name of ['n1', 'n2']) await cluster.addNode(name);
});
afterEach(() => cluster.stop());

const volume = 'kubernetes.io/csi/disks.test^disk-data';
const keyOn = (node: string) => ({ name: `csi-${sha256(`disk-data${driverName}${node}`)}` });
const attachments = async () => (await cluster.client.list(VolumeAttachment)).items;
const untilOn = (...nodes: string[]) =>
  eventually(`the volume is attached to ${nodes}`, async () => {
    const states = (await attachments()).map(
      ({ metadata, spec }) => `${spec.nodeName}${metadata.deletionTimestamp ? ' detaching' : ''}`,
    );
    return states.sort().join() === nodes.join();
  });
const untilEvent = (text: string) =>
  eventually(`an event with ${text}`, async () => {
    const { items } = await cluster.client.list(Event, { namespace: 'default' });
    return items.some(({ reason, message }) => reason === 'FailedAttachVolume' && message?.includes(text));
  });
const change = (node: string, body: Record<string, unknown>) =>
  cluster.client.patch(
    VolumeAttachment,
    keyOn(node),
    { type: 'merge', body },
    'status' in body ? { subresource: 'status' } : {},
  );
const listedOn = async (name: string) =>
  (await cluster.client.get(Node, { name })).status.volumesAttached ?? [];

/** Runs a task on n1 that has mounted the volume. */
async function mountOnFirstNode(): Promise<void> {
  await cluster.addClaim('data');
  await cluster.addTask('one', 'n1');
  await untilOn('n1');
  await change('n1', { metadata: { finalizers: ['external-attacher/disks-test'] } });
  await change('n1', { status: { attached: true } });
  await cluster.setNodeStatus('n1', { volumesInUse: [volume] });
  await eventually('the node lists the volume', async () => (await listedOn('n1')).length === 1);
}

it('moves a ReadWriteOnce volume only after it is unmounted and detached, across restarts', async () => {
  await mountOnFirstNode();
  expect(await attachments()).toMatchObject([
    { metadata: keyOn('n1'), spec: { attacher: driverName, source: { persistentVolumeName: 'pv-data' } } },
  ]);
  await cluster.plane.stopControllers();
  await cluster.plane.end('one');
  await cluster.addTask('two', 'n2');
  cluster.startControllers();
  await untilEvent('is attached to n1; it is detached when that node has unmounted it');
  await untilOn('n1');
  await cluster.setNodeStatus('n1', { volumesInUse: null });
  await untilOn('n1 detaching');
  expect(await listedOn('n1')).toEqual([]);
  await cluster.plane.stopControllers();
  await change('n1', { status: { detachError: { message: 'the disk is busy' } } });
  cluster.startControllers();
  await untilEvent('failed to detach it: the disk is busy');
  await untilOn('n1 detaching');
  await change('n1', { metadata: { finalizers: null } });
  await untilOn('n2');
});

it('does not detach a volume that its node reports as in use just before the write', async () => {
  await mountOnFirstNode();
  await cluster.plane.stopControllers();
  await cluster.plane.end('one');
  await cluster.setNodeStatus('n1', { volumesInUse: null });
  let outcome: Promise<unknown> | undefined;
  cluster.startControllers((client) => {
    const transact: Client['transact'] = (writes) => {
      const result = cluster
        .setNodeStatus('n1', { volumesInUse: [volume] })
        .then(() => client.transact(writes));
      outcome ??= result.catch((error: unknown) => error);
      return result;
    };
    return new Proxy(client, {
      get: (target, name: keyof Client) => (name === 'transact' ? transact : target[name]?.bind(target)),
    });
  });
  expect(await eventually('the controller has tried', () => outcome)).toMatchObject({ reason: 'Conflict' });
  await untilOn('n1');
});

it('does not list a detaching volume again while the cache still has its old attachment', async () => {
  await mountOnFirstNode();
  await cluster.plane.stopControllers();
  await cluster.plane.end('one');
  await cluster.setNodeStatus('n1', { volumesInUse: null });
  const transactions: unknown[] = [];
  let hasReadLive = false;
  cluster.startControllers((client) => {
    const replaced: Partial<Client> = {
      async *watch(resource, parameters) {
        for await (const event of client.watch(resource, parameters))
          if (resource.kind !== VolumeAttachment.kind || event.type !== 'MODIFIED') yield event;
      },
      async get(resource, key) {
        const object = await client.get(resource, key);
        hasReadLive ||= resource.kind === VolumeAttachment.kind && transactions.length > 0;
        return object;
      },
      transact(writes) {
        transactions.push(writes);
        return client.transact(writes);
      },
    };
    return new Proxy(client, {
      get: (target, name: keyof Client) => replaced[name] ?? target[name]?.bind(target),
    });
  });
  await eventually('the controller has seen the new Node', () => hasReadLive || transactions.length > 1);
  await cluster.plane.stopControllers();
  expect(transactions).toHaveLength(1);
  expect(await listedOn('n1')).toEqual([]);
});

it('detaches a volume that is in use from a deleted node', async () => {
  await mountOnFirstNode();
  await cluster.client.delete(Node, { name: 'n1' });
  await untilOn('n1 detaching');
});

it('detaches a volume from a node that is out of service, once the node is not ready', async () => {
  await mountOnFirstNode();
  const taints = [{ key: 'node.kubernetes.io/out-of-service', effect: 'NoExecute' }];
  await cluster.client.patch(Node, { name: 'n1' }, { type: 'merge', body: { spec: { taints } } });
  await cluster.plane.end('one');
  await cluster.addTask('two', 'n2');
  await untilEvent('is attached to n1');
  await untilOn('n1');
  await cluster.setNodeStatus('n1', { conditions: [{ type: 'Ready', status: 'Unknown' }] });
  await untilOn('n1 detaching');
});

it('treats two PersistentVolumes with one handle as one volume', async () => {
  await mountOnFirstNode();
  await cluster.addClaim('alias', { csi: { volumeHandle: 'disk-data' } });
  await cluster.addTask('two', 'n2', uses('alias'));
  await untilEvent('volume pv-alias can be attached to only one node');
  await untilOn('n1');
});

it('attaches a ReadWriteMany volume to every node that uses it, and again if an attachment is deleted', async () => {
  await cluster.addClaim('data', { mode: 'ReadWriteMany' });
  for (const node of ['n1', 'n2']) await cluster.addTask(`on-${node}`, node);
  await untilOn('n1', 'n2');
  await cluster.client.delete(VolumeAttachment, keyOn('n1'));
  await cluster.plane.report(['on-n2'], 'Succeeded');
  await untilOn('n1');
});

it('attaches no volume of a driver with attachRequired: false', async () => {
  await cluster.describeDriver({ attachRequired: false });
  await cluster.setNodeStatus('n2', { volumeTypes: ['csi/other.test'] });
  await cluster.addClaim('data');
  await cluster.addClaim('other', { csi: { driver: 'other.test' } });
  await cluster.addTask('one', 'n1');
  await cluster.addTask('two', 'n2', uses('other'));
  await untilOn('n2');
});

it('shows an attachment only to its node, and lets no tenant or other node change CSI objects', async () => {
  await mountOnFirstNode();
  await cluster.client.create(RoleBinding, {
    metadata: { namespace: 'default', name: 'tenant' },
    subjects: [{ kind: 'User', name: 'tenant' }],
    roleRef: { kind: 'ClusterRole', name: 'admin' },
  });
  const tenant = cluster.plane.clientAs({ name: 'tenant', groups: ['system:authenticated'] });
  const [own, other] = [cluster.plane.clientOfNode('n1'), cluster.plane.clientOfNode('n2')];
  const zone = (value: string) =>
    own.patch(
      Node,
      { name: 'n1' },
      { type: 'merge', body: { metadata: { labels: { 'topology.disks.test/zone': value } } } },
    );
  await zone('a');
  expect((await own.get(VolumeAttachment, keyOn('n1'))).status?.attached).toBe(true);
  for (const request of [
    () => zone('b'),
    () => own.delete(VolumeAttachment, keyOn('n1')),
    ...[tenant, other].flatMap((client) => [
      () => client.get(VolumeAttachment, keyOn('n1')),
      () => client.create(CSINode, { metadata: { name: 'n1' }, spec: { drivers: [] } }),
    ]),
  ])
    await expect(request()).rejects.toMatchObject({ reason: 'Forbidden' });
});
