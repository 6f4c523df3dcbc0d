/** Binding claims to PersistentVolumes that an administrator has created, and scheduling their tasks. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Event, Node, PersistentVolume } from '../../../../api/kinds/resources.ts';
import { affinityTo } from '../../../../api/kinds/storage/volume-names.ts';
import { FaultyClient } from '../../../../client/testing/faulty-client.ts';
import { VolumeCluster } from './volume-cluster.ts';

let cluster: VolumeCluster;
beforeEach(async () => {
  cluster = await VolumeCluster.open();
});
afterEach(() => cluster.close());

const nfs = { server: 'files.test', path: '/export' };
const classless = { storageClassName: '' };

async function createVolume(
  name: string,
  spec: Partial<PersistentVolume['spec']> = {},
  labels = {},
): Promise<void> {
  await cluster.client.create(PersistentVolume, {
    metadata: { name, labels },
    spec: {
      accessModes: ['ReadWriteOnce'],
      capacity: { storage: '2Gi' },
      ...(spec.local ? {} : { nfs }),
      ...spec,
    },
  });
}

describe('a claim that binds immediately', () => {
  it('gets the smallest available volume of its class, size, access mode and selector', async () => {
    const gold = { tier: 'gold' };
    await createVolume('a-small', { capacity: { storage: '1Gi' } }, gold);
    await createVolume('b-other-class', { storageClassName: 'other' }, gold);
    await createVolume('c-read-only', { accessModes: ['ReadOnlyMany'] }, gold);
    await createVolume('d-unlabelled');
    await createVolume('e-other-namespace', { claimRef: { namespace: 'other', name: 'data' } }, gold);
    await createVolume('f-large', { capacity: { storage: '9Gi' } }, gold);
    await createVolume('g-fitting', { capacity: { storage: '3Gi' } }, gold);
    await cluster.until(async () =>
      (await cluster.volumes()).every(({ status }) => status.phase === 'Available'),
    );
    await cluster.createClaim('data', { ...classless, selector: { matchLabels: gold } });
    expect(await cluster.untilBound('data')).toBe('g-fitting');
  });

  it('waits with an explanation, and shares a new volume with no other claim', async () => {
    for (const name of ['one', 'two']) await cluster.createClaim(name, classless);
    await cluster.untilEvent('no available PersistentVolume of that class matches');
    for (const name of ['first', 'second']) await createVolume(name);
    expect([await cluster.untilBound('one'), await cluster.untilBound('two')].sort()).toEqual([
      'first',
      'second',
    ]);
  });

  it('keeps its first choice if the controller is killed between its two writes', async () => {
    await createVolume('large', { capacity: { storage: '9Gi' } });
    // Otherwise the first write can conflict with this status, which would use up the fault.
    await cluster.until(async () => (await cluster.volumes())[0]?.status.phase === 'Available');
    await cluster.plane.stopControllers();
    const faulty = new FaultyClient(cluster.plane.controllersClient());
    faulty.inject({ verb: 'update', kind: 'PersistentVolume', fault: 'crashAfter' });
    cluster.startControllers(() => faulty.client);
    await cluster.createClaim('data', classless);
    await cluster.until(() => faulty.crashed);
    await cluster.plane.stopControllers();
    await createVolume('better');
    cluster.startControllers();
    expect(await cluster.untilBound('data')).toBe('large');
  });
});

describe('a class without a provisioner that waits for the first consumer', () => {
  const disks = { storageClassName: 'disks' };
  const createDisk = (name: string, node: string): Promise<void> =>
    createVolume(name, { ...disks, local: { path: `/mnt/${name}` }, nodeAffinity: affinityTo(node) });
  beforeEach(() =>
    cluster.createClass('disks', {
      provisioner: 'kubernetes.io/no-provisioner',
      volumeBindingMode: 'WaitForFirstConsumer',
    }),
  );

  it('binds a volume on a node that suits the task', async () => {
    await createDisk('a', 'n1');
    await cluster.createClaim('data', disks);
    await cluster.createTask('db', ['data'], 'n2');
    await cluster.untilPending('db', 'without an available PersistentVolume');
    expect((await cluster.claim('data')).spec.volumeName).toBeUndefined();
    await createDisk('b', 'n2');
    expect([await cluster.untilScheduled('db'), await cluster.untilBound('data')]).toEqual(['n2', 'b']);
    await cluster.untilEvent('"data" to get a volume on node n2');
    expect(JSON.stringify(await cluster.client.list(Event))).not.toMatch(/provision/i);
  });

  it('chooses a node that has a volume for each claim of the task', async () => {
    for (const [name, node] of Object.entries({ a: 'n1', b: 'n2', c: 'n2', d: 'old' }))
      await createDisk(name, node);
    for (const name of ['data', 'log']) await cluster.createClaim(name, disks);
    await cluster.createTask('db', ['data', 'log']);
    expect(await cluster.untilScheduled('db')).toBe('n2');
  });

  it('gives tasks that start together a volume each', async () => {
    const nodes = ['n1', 'n2', 'old'];
    for (const node of nodes) await createDisk(node, node);
    for (const name of ['a', 'b', 'c']) await cluster.createClaim(name, disks);
    await Promise.all(['a', 'b', 'c'].map((name) => cluster.createTask(name, [name])));
    const chosen = [];
    for (const name of ['a', 'b', 'c']) chosen.push(await cluster.untilScheduled(name));
    expect(chosen.sort()).toEqual(nodes);
  });

  it('lets the tasks of a ReadWriteMany claim start on different nodes', async () => {
    await createVolume('files', { ...disks, accessModes: ['ReadWriteMany'] });
    await cluster.createClaim('data', { ...disks, accessModes: ['ReadWriteMany'] });
    await Promise.all(['n1', 'n2', 'old'].map((node) => cluster.createTask(node, ['data'], node)));
    for (const node of ['n1', 'n2']) expect(await cluster.untilScheduled(node)).toBe(node);
    await cluster.untilPending('old', 'without support for nfs volumes');
  });
});

it('a ReadWriteOnce network volume follows its task to another node once the first node is gone', async () => {
  await createVolume('files');
  await cluster.createClaim('data', classless);
  await cluster.createTask('first', ['data'], 'n1');
  await cluster.untilScheduled('first');
  await cluster.createTask('second', ['data'], 'n2');
  await cluster.client.delete(Node, { name: 'n1' });
  await cluster.untilPending('second', 'is ReadWriteOnce and in use on n1');
  const { clock } = cluster.cell.cluster;
  const sinceMs = clock.now();
  await cluster.cell.reportStopped('first');
  expect(await cluster.untilScheduled('second')).toBe('n2');
  expect(clock.now() - sinceMs).toBeLessThan(15_000);
});
