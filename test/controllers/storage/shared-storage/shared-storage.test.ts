// @module-tag ci
/** Tests how shared storage is enabled, follows the cluster's nodes, and provisions volumes. */

import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  ConfigMap,
  Job,
  Lease,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  RoleBinding,
  Secret,
  StorageClass,
  VolumeAttachment,
} from '../../../../api/kinds/resources.ts';
import {
  sharedProvisioner,
  sharedStorage,
  statusLease,
} from '../../../../api/kinds/storage/shared-storage.ts';
import { undefinedIfNotFound } from '../../../../api/meta/api-error.ts';
import { conditionOf } from '../../../../api/meta/conditions.ts';
import { FaultyClient } from '../../../../client/testing/index.ts';
import {
  readSharedHealth,
  reasonToKeep,
} from '../../../../controllers/storage/shared-storage/spare-nodes.ts';
import { disableSharedStorage } from '../../../../operations/volumes/disable-shared-storage.ts';
import { enableSharedStorage } from '../../../../operations/volumes/enable-shared-storage.ts';
import { StorageCluster } from './storage-cluster.ts';

let cluster: StorageCluster;
beforeEach(async () => {
  cluster = await StorageCluster.open();
});
afterEach(() => cluster.close());

const enable = (nodeSize?: string): Promise<void> => enableSharedStorage(cluster.client, { nodeSize });
const patchNode = (name: string, body: Record<string, unknown>): Promise<unknown> =>
  cluster.client.patch(Node, { name }, { type: 'merge', body });
const untilCommand = (command: string): Promise<unknown> =>
  cluster.api.until(() => cluster.ceph.commands.includes(command));
const untilRetried = (start: string): Promise<unknown> =>
  cluster.api.until(() => cluster.ceph.commands.filter((command) => command.startsWith(start)).length > 1);
const health = async () => (await readSharedHealth(cluster.client, cluster.api.clock))!;

async function start(): Promise<void> {
  await enable();
  await cluster.startOperator();
  await cluster.untilJobs('data', 'n1,n2,n3');
}

describe('enabling shared storage', () => {
  it('starts the monitors, and stores data only once they can no longer form a new cluster', async () => {
    await enable();
    await cluster.untilJobs('monitor', 'n1,n2,n3');
    await cluster.untilJobs('data', '');
    await cluster.startOperator();
    await cluster.untilJobs('data', 'n1,n2,n3');
    expect((await cluster.client.get(ConfigMap, sharedStorage)).data).not.toHaveProperty('first-monitors');
  });

  it('keeps the keys and the identity when it is repeated', async () => {
    await enable();
    const [{ data }, { fsid }] = [await cluster.client.get(Secret, sharedStorage), await cluster.settings()];
    await enable('1Ti');
    expect((await cluster.client.get(Secret, sharedStorage)).data).toEqual(data);
    expect(await cluster.settings()).toMatchObject({ fsid, nodeSize: '1Ti' });
    await cluster.client.delete(ConfigMap, sharedStorage);
    await expect(enable()).rejects.toThrow('restore the ConfigMap');
  });

  it('refuses a bad size, too few nodes and a class of the same name, and changes nothing', async () => {
    for (const size of ['big', '1Mi', '-5Gi']) await expect(enable(size)).rejects.toThrow('--node-size');
    await cluster.client.delete(Node, { name: 'n3' });
    await cluster.addNode('n4', { volumeTypes: ['nfs'] });
    await cluster.addNode('n5', { volumeTypes: [] });
    await expect(enable()).rejects.toThrow(/has 2\n {2}n4 lacks Ceph.*\n {2}n5 .*must run as root/);
    await cluster.client.create(StorageClass, {
      metadata: { name: 'shared' },
      provisioner: 'example.org/nfs',
    });
    await expect(enable()).rejects.toThrow('already exists with the provisioner example.org/nfs');
    expect(await readSharedHealth(cluster.client, cluster.api.clock)).toBeUndefined();
  });

  it.each(['PersistentVolume', 'Job'])(
    'survives a crash of the controller after it creates a %s',
    async (kind) => {
      await cluster.plane.stopControllers();
      const faulty = new FaultyClient(cluster.plane.controllersClient());
      cluster.startControllers(() => faulty.inject({ verb: 'create', kind, fault: 'crashAfter' }).client);
      await enable();
      await cluster.api.until(() => faulty.crashed);
      await cluster.plane.stopControllers();
      cluster.startControllers();
      await cluster.untilJobs('monitor', 'n1,n2,n3');
      expect((await cluster.client.list(PersistentVolume)).items).toHaveLength(3);
    },
  );
});

describe('disabling shared storage', () => {
  beforeEach(start);
  const directories: string[] = [];
  const disable = (client = cluster.client): Promise<void> =>
    disableSharedStorage(client, {
      clock: cluster.api.clock,
      signal: new AbortController().signal,
      onDirectory: ({ node, path }) => directories.push(`${node} ${path}`),
    });

  it('is refused while a claim or a retained volume uses it', async () => {
    const { client, api } = cluster;
    await cluster.createClaim('data', '1Gi');
    await cluster.createClaim('pending', '1Ti');
    const name = (await cluster.untilBound('data')).spec.volumeName ?? '';
    await expect(disable()).rejects.toThrow(/first:\n {2}claim default\/data\n {2}claim default\/pending$/);
    const body = { spec: { persistentVolumeReclaimPolicy: 'Retain' } };
    await client.patch(PersistentVolume, { name }, { type: 'merge', body });
    for (const name of ['pending', 'data'])
      await client.delete(PersistentVolumeClaim, { namespace: 'default', name });
    await api.until(async () => (await client.list(PersistentVolumeClaim)).items.length === 0);
    await expect(disable()).rejects.toThrow(`PersistentVolume ${name}`);
    expect((await client.get(StorageClass, { name: 'shared' })).provisioner).toBe('gantry.dev/shared');
  });

  it('is refused while a deleted volume is still attached to a node', async () => {
    await cluster.client.create(VolumeAttachment, {
      metadata: { name: 'data', finalizers: ['example.com/keep'] },
      spec: { attacher: sharedProvisioner, nodeName: 'n1', source: { persistentVolumeName: 'deleted' } },
    });
    await expect(disable()).rejects.toThrow('still attached to a node');
    expect((await cluster.client.get(StorageClass, { name: 'shared' })).provisioner).toBe(sharedProvisioner);
  });

  it('finishes when it is repeated after an interruption, and allows a new start', async () => {
    const { client, api } = cluster;
    const { fsid } = await cluster.settings();
    const faulty = new FaultyClient(client).inject({
      verb: 'delete',
      kind: 'ConfigMap',
      fault: 'crashAfter',
    });
    void disable(faulty.client).catch(() => {});
    await api.until(() => faulty.crashed);
    let isDone = false;
    const work = disable().finally(() => {
      isDone = true;
    });
    await api.until(() => isDone);
    await work;
    await cluster.stopOperator();
    expect(directories).toEqual(
      ['n1', 'n2', 'n3'].map((node) => `${node} /data/${node}/shared-storage-${node}`),
    );
    await api.until(async () => (await client.list(PersistentVolume)).items.length === 0);
    await start();
    expect((await cluster.settings()).fsid).not.toBe(fsid);
  });
});

describe('the nodes of shared storage', () => {
  beforeEach(start);

  it('include new nodes, but not those of a pool or without Ceph', async () => {
    await cluster.addNode('n4', { labels: { 'gantry.dev/node-pool': 'spot' } });
    await cluster.addNode('n5', { volumeTypes: [] });
    await patchNode('n1', { spec: { unschedulable: true } });
    await cluster.addNode('n6');
    await cluster.untilJobs('data', 'n1,n2,n3,n6');
    expect((await cluster.settings()).monitors.map(({ node }) => node)).toEqual(['n1', 'n2', 'n3']);
  });

  it('replace a deleted node, whose mounts are evicted and whose OSD is purged only when that is safe', async () => {
    const { client, ceph } = cluster;
    const { spec } = await cluster.createClaim('data', '1Gi').then(() => cluster.untilBound('data'));
    ceph.mount(0, 'n1');
    ceph.mount(1, 'n3');
    await cluster.addNode('n4');
    await client.delete(Node, { name: 'n3' });
    await cluster.untilJobs('monitor', 'n1,n2,n4');
    await untilCommand('osd out 2');
    await untilCommand('tell mds.shared:0 client evict id=1');
    ceph.osds.set('n3', { status: 'down', reweight: 0, pgs: 0 });
    await untilCommand('osd purge 2 --yes-i-really-mean-it');
    expect(ceph.commands.filter((command) => /safe-to|purge|evict/.test(command)).slice(0, 2)).toEqual([
      'tell mds.shared:0 client evict id=1',
      'osd safe-to-destroy 2',
    ]);
    const { data } = await client.get(Secret, {
      namespace: 'kube-system',
      name: `shared-${spec.volumeName}`,
    });
    expect(atob(data?.['monitors'] ?? '')).toBe('192.0.2.1:3300,192.0.2.2:3300,192.0.2.4:3300');
  });

  it('keep the monitors of deleted nodes while there is no quorum', async () => {
    cluster.ceph.isResponding = false;
    await cluster.api.until(async () => !(await health()).status);
    for (const name of ['n2', 'n3']) await cluster.client.delete(Node, { name });
    await cluster.addNode('n4');
    await cluster.untilJobs('data', 'n1,n4');
    expect((await cluster.settings()).monitors.map(({ node }) => node)).toEqual(['n1', 'n2', 'n3']);
  });

  it('keep an excluded node until its data has moved', async () => {
    await cluster.addNode('n4');
    await patchNode('n1', { metadata: { labels: { 'gantry.dev/shared-storage': 'false' } } });
    await untilCommand('osd out 0');
    cluster.ceph.osds.set('n1', { status: 'up', reweight: 0, pgs: 7 });
    await cluster.api.until(async () => (await health()).status?.nodes[0]?.state === 'Leaving');
    await cluster.untilJobs('monitor', 'n2,n3,n4');
    const job = { namespace: 'kube-system', name: 'shared-data-n1' };
    expect(await cluster.client.get(Job, job).catch(undefinedIfNotFound)).toBeDefined();
    cluster.ceph.osds.set('n1', { status: 'up', reweight: 0, pgs: 0 });
    await cluster.untilJobs('data', 'n2,n3,n4');
  });

  it('keep an excluded node that is down, and its OSD, while data lacks copies', async () => {
    const { api, ceph, client } = cluster;
    await cluster.addNode('n4');
    ceph.osds.set('n1', { status: 'down', reweight: 0, pgs: 0 });
    ceph.groupState = 'active+undersized+degraded';
    ceph.failing = 'osd safe-to-destroy';
    await api.until(async () => (await health()).status?.nodes[0]?.state === 'Down');
    await patchNode('n1', { metadata: { labels: { 'gantry.dev/shared-storage': 'false' } } });
    await cluster.untilJobs('monitor', 'n2,n3,n4');
    await untilRetried(ceph.failing);
    expect(ceph.commands.filter((command) => command.includes('purge'))).toEqual([]);
    const job = { namespace: 'kube-system', name: 'shared-data-n1' };
    expect(await client.get(Job, job).catch(undefinedIfNotFound)).toBeDefined();
    ceph.groupState = 'active+clean';
    await cluster.untilJobs('data', 'n2,n3,n4');
  });

  it('may be stopped one at a time, while all data has three copies', async () => {
    expect(reasonToKeep('n1', await health())).toBeUndefined();
    await patchNode('n2', { spec: { unschedulable: true } });
    expect(reasonToKeep('n1', await health())).toBe('node n2 is cordoned too');
    cluster.ceph.osds.set('n2', { status: 'down', reweight: 1, pgs: 0 });
    cluster.ceph.quorum.splice(1, 1);
    await cluster.api.until(async () => (await health()).status?.isDegraded);
    expect(reasonToKeep('n1', await health())).toContain('fewer than three copies');
    expect(reasonToKeep('n2', await health())).toBeUndefined();
    cluster.ceph.groupState = 'down';
    await cluster.api.until(async () => (await health()).status?.isAvailable === false);
    expect(reasonToKeep('n2', await health())).toContain('unavailable');
  });
});

describe('the placement of data', () => {
  beforeEach(start);
  const changes = () => cluster.ceph.commands.filter((command) => /pg_num|upmap/.test(command));
  const twoMinutes = (): Promise<unknown> => {
    const endMs = cluster.api.clock.now() + 120_000;
    return cluster.api.until(() => cluster.api.clock.now() > endMs, { limitMs: 130_000, stepMs: 1000 });
  };

  it('is left to the modules of the manager, unless they cannot load', async () => {
    const { ceph } = cluster;
    for (const node of ['n4', 'n5']) {
      await cluster.addNode(node);
      ceph.osds.set(node, { status: 'up', reweight: 1, pgs: 1 });
    }
    await twoMinutes();
    ceph.checks = {
      MGR_MODULE_DEPENDENCY: { summary: { message: '10 mgr modules have failed dependencies' } },
      MON_DISK_LOW: { summary: { message: 'low on space' } },
    };
    ceph.groupState = 'active+undersized+degraded';
    await twoMinutes();
    expect(changes()).toEqual([]);
    expect((await health()).status?.warnings).toEqual(['low on space']);

    ceph.groupState = 'active+clean';
    await twoMinutes();
    expect(changes()).toEqual(['osd pool set shared-data pg_num 128']);
    Object.assign(ceph.pool, { pg_num: 128, pg_placement_num: 128 });
    await untilCommand('osd pg-upmap-items 2.0 0 3');
  });
});

describe('a shared claim', () => {
  beforeEach(start);
  const data = { namespace: 'default', name: 'data' };
  const resize = (storage: string): Promise<unknown> => {
    const body = { spec: { resources: { requests: { storage } } } };
    return cluster.client.patch(PersistentVolumeClaim, data, { type: 'merge', body });
  };

  it('gets a volume only while the sizes of all volumes fit', async () => {
    await cluster.createClaim('data', '2Gi');
    await cluster.untilBound('data');
    await cluster.createClaim('more', '2Gi');
    await cluster.untilEvent('room for a volume of at most 1024Mi');
    await cluster.client.delete(PersistentVolumeClaim, data);
    const { spec } = await cluster.untilBound('more');
    expect([...cluster.ceph.subvolumes]).toEqual([[spec.volumeName, 2 ** 31]]);
  });

  it('grows, or says why it cannot', async () => {
    await cluster.createClaim('data', '1Gi');
    await cluster.untilBound('data');
    await resize('5Gi');
    await cluster.untilClaim('data', ({ status }) => conditionOf(status.conditions, 'ControllerResizeError'));
    await resize('2Gi');
    await cluster.untilClaim(
      'data',
      ({ status }) =>
        status.capacity?.['storage'] === '2Gi' && !conditionOf(status.conditions, 'ControllerResizeError'),
    );
    expect([...cluster.ceph.subvolumes.values()]).toEqual([2 ** 31]);
  });

  it('shows its usage, its replicas, and when Ceph does not respond', async () => {
    await cluster.createClaim('data', '1Gi');
    const reasonIs = (reason: string) =>
      cluster.untilClaim(
        'data',
        ({ status }) => conditionOf(status.conditions, 'Degraded')?.reason === reason,
      );
    await reasonIs('Replicated');
    cluster.ceph.isResponding = false;
    expect((await reasonIs('Unavailable')).metadata.annotations).toMatchObject({
      'gantry.dev/replicas': 'n1,n2,n3',
      'gantry.dev/used-bytes': '4096',
    });
  });

  it('is refused if it asks for a block device', async () => {
    await cluster.createClaim('data', '1Gi', { volumeMode: 'Block' });
    await cluster.untilEvent('do not support spec.volumeMode Block');
    expect(cluster.ceph.subvolumes.size).toBe(0);
  });

  it('leaves its data behind with the reclaim policy Retain', async () => {
    await cluster.createClaim('data', '1Gi');
    const name = (await cluster.untilBound('data')).spec.volumeName ?? '';
    const body = { spec: { persistentVolumeReclaimPolicy: 'Retain' } };
    await cluster.client.patch(PersistentVolume, { name }, { type: 'merge', body });
    await cluster.client.delete(PersistentVolumeClaim, data);
    await cluster.client.delete(PersistentVolume, { name });
    await cluster.api.until(
      async () => !(await cluster.client.get(PersistentVolume, { name }).catch(undefinedIfNotFound)),
    );
    expect(cluster.ceph.subvolumes.has(name)).toBe(true);
  });

  it('gets a retained volume that is reserved for its name, and no new one', async () => {
    const { api, ceph, client } = cluster;
    await cluster.createClaim('data', '1Gi');
    const name = (await cluster.untilBound('data')).spec.volumeName ?? '';
    const change = (spec: object) =>
      client.patch(PersistentVolume, { name }, { type: 'merge', body: { spec } });
    const untilPhase = (phase: string) =>
      api.until(async () => (await client.get(PersistentVolume, { name })).status.phase === phase);
    await change({ persistentVolumeReclaimPolicy: 'Retain' });
    await client.delete(PersistentVolumeClaim, data);
    await untilPhase('Released');
    await change({ claimRef: { uid: null } });
    await untilPhase('Available');
    await cluster.createClaim('data', '1Gi');
    expect((await cluster.untilBound('data')).spec.volumeName).toBe(name);
    expect([...ceph.subvolumes.keys()]).toEqual([name]);
  });

  it('leaves its volume until Ceph has deleted the data, and a subvolume without a volume stays', async () => {
    const { api, ceph, client } = cluster;
    ceph.subvolumes.set('pvc-newer-than-the-backup', 2 ** 30);
    await cluster.createClaim('data', '1Gi');
    const name = (await cluster.untilBound('data')).spec.volumeName ?? '';
    const volume = () => client.get(PersistentVolume, { name }).catch(undefinedIfNotFound);
    ceph.failing = 'subvolume remove';
    await client.delete(PersistentVolumeClaim, data);
    await untilRetried(ceph.failing);
    expect(await volume()).toBeDefined();
    ceph.failing = undefined;
    ceph.hasManyFiles = true;
    ceph.commands.length = 0;
    await untilRetried('subvolume remove');
    expect(await volume()).toBeDefined();
    ceph.hasManyFiles = false;
    await api.until(async () => !(await volume()));
    expect([...ceph.subvolumes.keys()]).toEqual(['pvc-newer-than-the-backup']);
  });

  it.each(['crashBefore', 'crashAfter'] as const)(
    'gets one volume despite a %s of its creation',
    async (fault) => {
      await cluster.stopOperator();
      const faulty = new FaultyClient(cluster.operatorClient()).inject({ verb: 'transact', fault });
      await cluster.startOperator(faulty.client);
      await cluster.createClaim('data', '1Gi');
      await cluster.api.until(() => faulty.crashed);
      await cluster.stopOperator();
      await cluster.startOperator();
      const { spec } = await cluster.untilBound('data');
      expect([...cluster.ceph.subvolumes.keys()]).toEqual([spec.volumeName]);
    },
  );

  it("gives a tenant no access to another's volume, to a node's store or to any key", async () => {
    const { client, api, ceph } = cluster;
    const owner = await client.create(PersistentVolumeClaim, {
      metadata: { namespace: 'kube-public', name: 'data' },
      spec: {
        storageClassName: 'shared',
        accessModes: ['ReadWriteMany'],
        resources: { requests: { storage: '1Gi' } },
      },
    });
    const volumeName = `pvc-${owner.metadata.uid}`;
    await api.until(() => client.get(PersistentVolume, { name: volumeName }).catch(undefinedIfNotFound));
    await cluster.createClaim('foreign', '2Gi', { volumeName });
    const store = { volumeName: 'shared-storage-n1', storageClassName: '', accessModes: ['ReadWriteOnce'] };
    await cluster.createClaim('store', '1Gi', store);
    await cluster.createClaim('own', '1Gi');
    await cluster.untilBound('own');
    for (const name of ['foreign', 'store'])
      expect((await client.get(PersistentVolumeClaim, { ...data, name })).status.phase).toBe('Pending');
    expect(ceph.subvolumes.get(volumeName)).toBe(2 ** 30);

    await client.create(RoleBinding, {
      metadata: { namespace: 'default', name: 'tenant' },
      subjects: [{ kind: 'User', name: 'tenant' }],
      roleRef: { kind: 'ClusterRole', name: 'admin' },
    });
    const tenant = api.clientAs({ name: 'tenant', groups: ['system:authenticated'] });
    const forbidden = { reason: 'Forbidden' };
    await expect(tenant.get(Lease, statusLease)).rejects.toMatchObject(forbidden);
    // A node may read a volume's key only while it runs a task that uses the volume.
    for (const user of [tenant, cluster.plane.clientOfNode('n1')])
      await expect(
        user.get(Secret, { namespace: 'kube-system', name: `shared-${volumeName}` }),
      ).rejects.toMatchObject(forbidden);
  });
});
