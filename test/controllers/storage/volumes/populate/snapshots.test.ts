// @module-tag ci
/** The VolumeSnapshot API: local snapshots, and the contents that a CSI driver's csi-snapshotter acts on. */

import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  PersistentVolume,
  PersistentVolumeClaim,
  ResourceQuota,
  StorageClass,
  VolumeSnapshot,
  VolumeSnapshotClass,
  VolumeSnapshotContent,
} from '../../../../../api/kinds/resources.ts';
import {
  beingDeletedAnnotation,
  claimSourceFinalizer,
  defaultSnapshotClassAnnotation,
  managedByLabel,
  secretNameAnnotation,
  secretNamespaceAnnotation,
} from '../../../../../api/kinds/snapshots/snapshot-names.ts';
import { isEncryptedVolume } from '../../../../../api/kinds/storage/encrypted-volume.ts';
import {
  dataTaskVolumes,
  holdsSnapshot,
  nodeOfVolume,
} from '../../../../../api/kinds/storage/volume-names.ts';
import type { Client } from '../../../../../client/client.ts';
import { FaultyClient } from '../../../../../client/testing/index.ts';
import { encryptedClass } from '../../../../kit/encrypted-class.ts';
import { FillCluster } from './fill-cluster.ts';

const namespace = 'team';
let cluster: FillCluster;
let tenant: Client;
beforeEach(async () => {
  cluster = await FillCluster.open();
  tenant = await cluster.tenant(namespace);
});
afterEach(() => cluster.close());

const key = (name = 'snap') => ({ namespace, name });
const ofData = { source: { persistentVolumeClaimName: 'data' } };
const take = (name = 'snap', spec: VolumeSnapshot['spec'] = ofData) =>
  tenant.create(VolumeSnapshot, { metadata: key(name), spec });
const statusOf = async (name = 'snap') => (await tenant.get(VolumeSnapshot, key(name))).status;
const untilReady = (name = 'snap') => cluster.until(async () => (await statusOf(name))?.readyToUse);
const untilError = (name = 'snap') => cluster.until(async () => (await statusOf(name))?.error?.message);
const contents = async () => (await cluster.client.list(VolumeSnapshotContent)).items;
const copies = async () => (await cluster.volumes()).filter(holdsSnapshot);
const untilNoSnapshot = () =>
  cluster.until(async () => (await tenant.list(VolumeSnapshot, { namespace })).items.length === 0);
const fromSnapshot = (name = 'snap') => ({
  namespace,
  spec: { dataSource: { apiGroup: VolumeSnapshot.group, kind: 'VolumeSnapshot', name } },
});

async function complete(name = 'snap'): Promise<void> {
  await cluster.finish(await cluster.untilDataTask(), 'Succeeded');
  await untilReady(name);
}

it('a snapshot of an encrypted volume is encrypted, and neither fills a plain claim', async () => {
  await cluster.client.create(StorageClass, encryptedClass);
  await cluster.boundClaim('data', { namespace, spec: { storageClassName: 'encrypted' } });
  await take();
  await complete();
  await cluster.createClaim('restored', fromSnapshot(), tenant);
  const dataSource = { kind: 'PersistentVolumeClaim', name: 'data' };
  await cluster.createClaim('clone', { namespace, spec: { dataSource } }, tenant);
  for (const name of ['restored', 'clone']) await cluster.untilReason(name, 'SourceEncrypted', namespace);
  expect((await cluster.volumes()).map(isEncryptedVolume)).toEqual([true, true]);
});

describe('a local snapshot', () => {
  let source: string;
  beforeEach(async () => {
    source = await cluster.boundClaim('data', { namespace });
  });

  it('is ready only after its copy, outlives its claim, and fills a new claim on its node', async () => {
    await take();
    const task = await cluster.untilDataTask();
    expect(task.spec.volumes?.[0]?.persistentVolume).toMatchObject({ name: source, pointInTime: true });
    expect((await statusOf())?.readyToUse).toBe(false);
    expect((await cluster.claim('data', namespace)).metadata.finalizers).toContain(claimSourceFinalizer);
    await tenant.delete(PersistentVolumeClaim, key('data'));
    await complete();
    expect(await statusOf()).toMatchObject({ restoreSize: '1Gi', creationTime: expect.any(String) });
    await cluster.until(
      async () => (await tenant.list(PersistentVolumeClaim, { namespace })).items.length === 0,
    );
    const [copy] = await copies();
    expect([copy?.status.phase, copy && nodeOfVolume(copy)]).toEqual(['Bound', 'n2']);
    await cluster.createClaim('restored', fromSnapshot(), tenant);
    const restore = await cluster.untilDataTask();
    expect([restore.spec.nodeName, dataTaskVolumes(restore)[0]]).toEqual(['n2', copy?.metadata.name]);
    await cluster.untilReason('restored', 'Copying', namespace);
    await tenant.delete(VolumeSnapshot, key());
    await cluster.finish(restore, 'Succeeded');
    await cluster.untilBound('restored', namespace);
    await untilNoSnapshot();
    await cluster.until(async () => (await copies())[0]?.metadata.deletionTimestamp);
  });

  it('reports a failed copy, and cannot be a data source meanwhile', async () => {
    await take();
    await cluster.finish(await cluster.untilDataTask(), 'Failed', 'Input/output error');
    expect(await untilError()).toContain('Input/output error');
    await cluster.createClaim('restored', fromSnapshot(), tenant);
    await cluster.untilReason('restored', 'SourceNotReady', namespace);
    await complete();
    expect((await statusOf())?.error).toBeUndefined();
    await cluster.untilReason('restored', 'Copying', namespace);
  });

  it.each(['requests.storage', 'local.storageclass.storage.k8s.io/requests.storage'])(
    'counts against the quota %s',
    async (name) => {
      await cluster.client.create(ResourceQuota, {
        metadata: key('disk'),
        spec: { hard: { [name]: '2Gi' } },
      });
      await take();
      await take('second');
      expect(await untilError('second')).toContain('exceeded quota');
      await complete();
      expect(await copies()).toHaveLength(1);
      await expect(cluster.createClaim('more', { namespace }, tenant)).rejects.toThrow('exceeded quota');
      await expect(
        tenant.updateStatus(VolumeSnapshot, { ...(await tenant.get(VolumeSnapshot, key())), status: {} }),
      ).rejects.toThrow('forbidden');
      await tenant.delete(VolumeSnapshot, key());
      await complete('second');
    },
  );

  it('is deleted with its data even if the tenant removes its finalizers', async () => {
    await take();
    await complete();
    await cluster.plane.stopControllers();
    await tenant.patch(VolumeSnapshot, key(), { type: 'merge', body: { metadata: { finalizers: null } } });
    await tenant.delete(VolumeSnapshot, key());
    cluster.startControllers();
    await cluster.until(async () => (await copies())[0]?.metadata.deletionTimestamp);
    expect(await contents()).toEqual([]);
  });

  it('with the policy Retain keeps its data, which an administrator can import again', async () => {
    const retain = { driver: 'gantry.dev/local', deletionPolicy: 'Retain' } as const;
    await cluster.client.create(VolumeSnapshotClass, { metadata: { name: 'kept' }, ...retain });
    await take('snap', { ...ofData, volumeSnapshotClassName: 'kept' });
    await complete();
    await tenant.delete(VolumeSnapshot, key());
    await untilNoSnapshot();
    const [content] = await contents();
    await cluster.client.delete(VolumeSnapshotContent, { name: content?.metadata.name ?? '' });
    await cluster.until(async () => (await copies())[0]?.status.phase === 'Released');
    const spec = {
      ...retain,
      volumeSnapshotRef: key('again'),
      source: { snapshotHandle: content?.status?.snapshotHandle ?? '' },
    };
    await cluster.client.create(VolumeSnapshotContent, { metadata: { name: 'imported' }, spec });
    await take('again', { source: { volumeSnapshotContentName: 'imported' } });
    await untilReady('again');
    expect((await copies())[0]?.metadata.deletionTimestamp).toBeUndefined();
  });

  it('with the policy Retain does not keep an unfinished copy', async () => {
    const retain = { driver: 'gantry.dev/local', deletionPolicy: 'Retain' } as const;
    await cluster.client.create(VolumeSnapshotClass, { metadata: { name: 'kept' }, ...retain });
    await take('snap', { ...ofData, volumeSnapshotClassName: 'kept' });
    await cluster.untilDataTask();
    await tenant.delete(VolumeSnapshot, key());
    await untilNoSnapshot();
    await cluster.client.delete(VolumeSnapshotContent, (await contents())[0]!.metadata);
    await cluster.until(async () => (await copies())[0]?.metadata.deletionTimestamp);
    expect((await copies())[0]?.spec.persistentVolumeReclaimPolicy).toBe('Delete');
  });

  it('does not copy a volume that was given to another namespace between two attempts', async () => {
    await take();
    await cluster.finish(await cluster.untilDataTask(), 'Failed', 'Input/output error');
    await untilError();
    const body = { spec: { claimRef: { namespace: 'other', uid: null } } };
    await cluster.client.patch(PersistentVolume, { name: source }, { type: 'merge', body });
    await cluster.cell.cluster.clock.advance(30_000);
    await cluster.until(async () => (await statusOf())?.error?.message?.includes('was deleted or replaced'));
    expect(await cluster.dataTasks()).toEqual([]);
  });

  it.each([
    ['snapshotHandle', 'is not a retained snapshot'],
    ['volumeHandle', 'is not an existing snapshot'],
  ])(
    "neither copies nor deletes a claim's volume that an imported content has as its %s",
    async (field, message) => {
      const spec = {
        driver: 'gantry.dev/local',
        deletionPolicy: 'Delete',
        volumeSnapshotRef: key(),
        source: { [field]: source },
      } as const;
      await cluster.client.create(VolumeSnapshotContent, { metadata: { name: 'imported' }, spec });
      await take('snap', { source: { volumeSnapshotContentName: 'imported' } });
      expect(await untilError()).toContain(message);
      await tenant.delete(VolumeSnapshot, key());
      await untilNoSnapshot();
      expect(
        (await cluster.volumes()).map(({ metadata, status }) => [metadata.deletionTimestamp, status.phase]),
      ).toEqual([[undefined, 'Bound']]);
    },
  );

  it('is out of reach of another namespace', async () => {
    await take();
    await complete();
    const [other, [content], [copy]] = [await cluster.tenant('other'), await contents(), await copies()];
    await expect(other.get(VolumeSnapshot, key())).rejects.toThrow('forbidden');
    await expect(other.list(VolumeSnapshotContent)).rejects.toThrow('forbidden');
    const own = { namespace: 'other', name: 'snap' };
    await other.create(VolumeSnapshot, {
      metadata: own,
      spec: { source: { volumeSnapshotContentName: content?.metadata.name ?? '' } },
    });
    const error = await cluster.until(
      async () => (await other.get(VolumeSnapshot, own)).status?.error?.message,
    );
    expect(error).toContain('does not name this snapshot');
    await cluster.createClaim(
      'direct',
      { namespace: 'other', spec: { volumeName: copy?.metadata.name ?? '', storageClassName: '' } },
      other,
    );
    await cluster.createClaim('restored', { ...fromSnapshot(), namespace: 'other' }, other);
    await cluster.untilReason('restored', 'SourceNotReady', 'other');
    await other.delete(VolumeSnapshot, own);
    await cluster.until(
      async () => (await other.list(VolumeSnapshot, { namespace: 'other' })).items.length === 0,
    );
    expect([await contents(), await copies()]).toEqual([[content], [copy]]);
  });

  it.each([
    ['updateStatus', 'VolumeSnapshot'],
    ['create', 'VolumeSnapshotContent'],
    ['create', 'PersistentVolume'],
    ['create', 'Task'],
  ] as const)('is taken once if the controllers are killed after the %s of a %s', async (verb, kind) => {
    await cluster.plane.stopControllers();
    const faulty = new FaultyClient(cluster.plane.controllersClient()).inject({
      verb,
      kind,
      fault: 'crashAfter',
    });
    cluster.startControllers(() => faulty.client);
    await take();
    await cluster.until(() => faulty.crashed);
    await cluster.plane.stopControllers();
    cluster.startControllers();
    await complete();
    expect([(await contents()).length, (await copies()).length]).toEqual([1, 1]);
  });

  it('explains a missing claim or class', async () => {
    await take('a', { source: { persistentVolumeClaimName: 'dta' } });
    await take('b', { ...ofData, volumeSnapshotClassName: 'fast' });
    expect(await untilError('a')).toBe('PersistentVolumeClaim "dta" not found');
    expect(await untilError('b')).toBe('VolumeSnapshotClass "fast" not found');
  });
});

it('the source of a snapshot is required and immutable', async () => {
  await expect(take('snap', { source: {} })).rejects.toThrow('spec.source');
  await take();
  const body = { spec: { source: { persistentVolumeClaimName: 'other' } } };
  await expect(tenant.patch(VolumeSnapshot, key(), { type: 'merge', body })).rejects.toThrow('immutable');
});

async function staticClaim(source: object): Promise<void> {
  const spec = { accessModes: ['ReadWriteOnce' as const], capacity: { storage: '1Gi' }, ...source };
  await cluster.client.create(PersistentVolume, { metadata: { name: 'static' }, spec });
  await cluster.createClaim('data', { namespace, spec: { storageClassName: '', volumeName: 'static' } });
  await cluster.untilBound('data', namespace);
}

it('a volume that several nodes can write to gets no snapshot', async () => {
  await staticClaim({ nfs: { server: 'files.example', path: '/export' } });
  await take();
  expect(await untilError()).toContain('several nodes can write');
});

it('the content of a CSI volume on one node is labelled for the sidecar on that node', async () => {
  const driver = 'disks.example.com';
  const matchExpressions = [{ key: 'kubernetes.io/hostname', operator: 'In', values: ['n2'] }];
  const nodeAffinity = { required: { nodeSelectorTerms: [{ matchExpressions }] } };
  await staticClaim({ csi: { driver, volumeHandle: 'disk-7' }, nodeAffinity });
  await cluster.client.create(VolumeSnapshotClass, {
    metadata: { name: 'disks' },
    driver,
    deletionPolicy: 'Delete',
  });
  await take('snap', { ...ofData, volumeSnapshotClassName: 'disks' });
  const { metadata } = await cluster.until(async () => (await contents())[0]);
  expect(metadata.labels).toEqual({ [managedByLabel]: 'n2' });
});

it("a CSI volume gets a content for the driver's sidecar, whose status the snapshot follows", async () => {
  const driver = 'disks.example.com';
  await staticClaim({ csi: { driver, volumeHandle: 'disk-7' } });
  await cluster.client.create(VolumeSnapshotClass, {
    metadata: { name: 'disks', annotations: { [defaultSnapshotClassAnnotation]: 'true' } },
    driver,
    deletionPolicy: 'Delete',
    parameters: {
      'csi.storage.k8s.io/snapshotter-secret-name': 'login',
      'csi.storage.k8s.io/snapshotter-secret-namespace': `\${volumesnapshot.namespace}`,
    },
  });
  const { uid } = (await take()).metadata;
  await cluster.until(async () => (await statusOf())?.boundVolumeSnapshotContentName);
  const name = `snapcontent-${uid}`;
  const content = () => cluster.client.get(VolumeSnapshotContent, { name });
  expect(await content()).toMatchObject({
    metadata: { annotations: { [secretNameAnnotation]: 'login', [secretNamespaceAnnotation]: namespace } },
    spec: {
      driver,
      volumeSnapshotClassName: 'disks',
      source: { volumeHandle: 'disk-7' },
      volumeSnapshotRef: { ...key(), uid },
    },
  });
  const status = {
    snapshotHandle: 'snap-1',
    readyToUse: true,
    restoreSize: 2 ** 30,
    creationTime: 1_800_000_000e9,
  };
  const body = Object.entries(status).map(([field, value]) => ({
    op: 'add',
    path: `/status/${field}`,
    value,
  }));
  await cluster.client.updateStatus(VolumeSnapshotContent, { ...(await content()), status: {} });
  await cluster.client.patch(
    VolumeSnapshotContent,
    { name },
    { type: 'json', body },
    { subresource: 'status' },
  );
  await untilReady();
  expect(await statusOf()).toEqual({
    boundVolumeSnapshotContentName: name,
    readyToUse: true,
    restoreSize: '1Gi',
    creationTime: '2027-01-15T08:00:00Z',
  });
  await tenant.delete(VolumeSnapshot, key());
  await cluster.until(async () => (await content()).metadata.deletionTimestamp);
  expect((await content()).metadata.annotations?.[beingDeletedAnnotation]).toBe('yes');
  expect(await statusOf()).toBeDefined();
  await cluster.client.patch(
    VolumeSnapshotContent,
    { name },
    { type: 'merge', body: { metadata: { finalizers: null } } },
  );
  await untilNoSnapshot();
  expect(await cluster.dataTasks()).toEqual([]);
});
