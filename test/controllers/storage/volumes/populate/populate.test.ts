/** Claims with a data source: no task can use one before a data task has filled its volume. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  StorageClass,
  Task,
} from '../../../../../api/kinds/resources.ts';
import {
  isUnpopulated,
  populateNowAnnotation,
  unpopulatedAnnotation,
} from '../../../../../api/kinds/storage/data-source.ts';
import {
  dataTaskVolumes,
  localVolumeFinalizer,
  nodeOfVolume,
  volumeProtection,
} from '../../../../../api/kinds/storage/volume-names.ts';
import { ApiError } from '../../../../../api/meta/api-error.ts';
import { interceptClient } from '../../../../../client/client-interceptor.ts';
import { FaultyClient } from '../../../../../client/testing/index.ts';
import { FillCluster } from './fill-cluster.ts';

let cluster: FillCluster;
beforeEach(async () => {
  cluster = await FillCluster.open();
});
afterEach(() => cluster.close());

const dataSource = { kind: 'PersistentVolumeClaim', name: 'data' };
const clone = { spec: { dataSource } };
const mounts = { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'copy' } }] };
const untilNoDataTask = () => cluster.until(async () => (await cluster.dataTasks()).length === 0);

describe('a clone', () => {
  it("is filled on its source's node, and its task is scheduled only afterwards", async () => {
    const source = await cluster.boundClaim('data');
    cluster.cell.startScheduler();
    await cluster.createClaim('copy', clone);
    await cluster.cell.createTask('db', mounts);
    const task = await cluster.untilDataTask();
    expect(task.spec.nodeName).toBe('n2');
    expect(task.spec.volumes?.[0]?.persistentVolume).toEqual({
      name: source,
      readOnly: true,
      pointInTime: true,
    });
    await cluster.untilReason('copy', 'Copying');
    await cluster.until(async () =>
      JSON.stringify((await cluster.cell.task('db')).status).includes('waiting for the data'),
    );
    expect((await cluster.claim('copy')).status.phase).toBe('Pending');
    await cluster.finish(task, 'Succeeded');
    await cluster.until(async () => (await cluster.cell.nodeOfTask('db')) === 'n2');
    expect((await cluster.untilReason('copy', 'Populated')).status).toBe('True');
    await untilNoDataTask();
  });

  it('cannot be used early by naming its volume and binding a task directly', async () => {
    await cluster.boundClaim('data');
    await cluster.createClaim('copy', clone);
    const [, volumeName] = dataTaskVolumes(await cluster.untilDataTask());
    const key = { namespace: 'default', name: 'copy' };
    await cluster.client.patch(PersistentVolumeClaim, key, { type: 'merge', body: { spec: { volumeName } } });
    await cluster.cell.createTask('db', mounts);
    const binds = [{ namespace: 'default', name: 'db', node: 'n2' }];
    const [refusal] = await cluster.client.commit({ mode: 'Incremental', binds });
    expect(String(refusal)).toContain('waiting for the data');
    expect(await cluster.cell.nodeOfTask('db')).toBeUndefined();
  });

  it('reports a failed copy and repeats it', async () => {
    await cluster.boundClaim('data');
    await cluster.createClaim('copy', clone);
    await cluster.finish(await cluster.untilDataTask(), 'Failed', 'No space left on device');
    expect((await cluster.untilReason('copy', 'CopyFailed')).message).toContain('No space left on device');
    await cluster.cell.cluster.clock.advance(30_000);
    const again = await cluster.untilDataTask();
    expect((await cluster.claim('copy')).status.phase).toBe('Pending');
    await cluster.finish(again, 'Succeeded');
    await cluster.untilBound('copy');
  });

  it('stops pausing its source after three failed copies, also across restarts', async () => {
    await cluster.boundClaim('data');
    await cluster.createClaim('copy', clone);
    for (const attempt of [1, 2, 3]) {
      await cluster.finish(await cluster.untilDataTask(), 'Failed', `cause ${attempt}`);
      await cluster.untilReason('copy', attempt < 3 ? 'CopyFailed' : 'CopyAbandoned');
      await cluster.plane.stopControllers();
      cluster.startControllers();
      await cluster.cell.cluster.clock.advance(30_000);
    }
    await cluster.until(async () => (await cluster.dataTasks()).length === 0);
    await cluster.cell.cluster.clock.advance(30_000);
    const { message } = await cluster.untilReason('copy', 'CopyAbandoned');
    expect(message).toMatch(/failed 3 times and will not be repeated.*: cause 3$/);
    expect(await cluster.dataTasks()).toEqual([]);
  });

  it("keeps the source's data until the copy ends, even if the source is deleted", async () => {
    const name = await cluster.boundClaim('data');
    await cluster.createClaim('copy', clone);
    const task = await cluster.untilDataTask();
    await cluster.client.delete(PersistentVolumeClaim, { namespace: 'default', name: 'data' });
    const source = async () => (await cluster.client.get(PersistentVolume, { name })).metadata;
    await cluster.until(async () => (await source()).deletionTimestamp);
    await cluster.finish(task, 'Succeeded');
    await cluster.untilBound('copy');
    await cluster.until(async () => !(await source()).finalizers?.includes(volumeProtection));
  });

  it("is not bound if the deletion of the source's data began before the copy", async () => {
    const name = await cluster.boundClaim('data');
    await cluster.createClaim('copy', clone);
    const task = await cluster.untilDataTask();
    await cluster.client.delete(PersistentVolumeClaim, { namespace: 'default', name: 'data' });
    await cluster.until(
      async () => (await cluster.client.get(PersistentVolume, { name })).metadata.deletionTimestamp,
    );
    const body = { metadata: { finalizers: [localVolumeFinalizer] } };
    await cluster.client.patch(PersistentVolume, { name }, { type: 'merge', body });
    await cluster.finish(task, 'Succeeded');
    await cluster.untilReason('copy', 'SourceNotFound');
    expect((await cluster.claim('copy')).status.phase).toBe('Pending');
  });

  it('is not emptied by another copy if only a stale cache shows it as unfilled', async () => {
    await cluster.boundClaim('data');
    await cluster.plane.stopControllers();
    const faulty = new FaultyClient(cluster.plane.controllersClient());
    const client = interceptClient(faulty.client, {
      call: async ({ verb, resource }, proceed) => {
        const isNewTask = verb === 'create' && resource?.kind === Task.kind;
        const unfilled = isNewTask && (await cluster.volumes()).find(isUnpopulated);
        if (!unfilled) return proceed();
        faulty.holdStreams();
        const body = { metadata: { annotations: { [unpopulatedAnnotation]: null } } };
        await cluster.client.patch(PersistentVolume, unfilled.metadata, { type: 'merge', body });
        throw new ApiError('ServiceUnavailable', 'try again');
      },
    });
    cluster.startControllers(() => client);
    await cluster.createClaim('copy', clone);
    await cluster.untilReason('copy', 'Copying');
    expect(await cluster.dataTasks()).toEqual([]);
    faulty.releaseStreams();
    await cluster.untilBound('copy');
  });

  it('stops its copy when it is deleted', async () => {
    await cluster.boundClaim('data');
    await cluster.createClaim('copy', clone);
    await cluster.untilDataTask();
    await cluster.client.delete(PersistentVolumeClaim, { namespace: 'default', name: 'copy' });
    await cluster.until(async () =>
      (await cluster.dataTasks()).every(({ metadata }) => metadata.deletionTimestamp),
    );
    expect((await cluster.volumes()).filter(isUnpopulated)[0]?.status.phase).toBe('Released');
  });

  it.each([
    ['create', 'PersistentVolume'],
    ['create', 'Task'],
    ['patch', 'PersistentVolume'],
  ] as const)('is filled once if the controllers are killed after the %s of a %s', async (verb, kind) => {
    await cluster.boundClaim('data');
    await cluster.plane.stopControllers();
    const faulty = new FaultyClient(cluster.plane.controllersClient()).inject({
      verb,
      kind,
      fault: 'crashAfter',
    });
    cluster.startControllers(() => faulty.client);
    await cluster.createClaim('copy', clone);
    if (verb === 'patch') await cluster.finish(await cluster.untilDataTask(), 'Succeeded');
    await cluster.until(() => faulty.crashed);
    await cluster.plane.stopControllers();
    cluster.startControllers();
    if (verb !== 'patch') await cluster.finish(await cluster.untilDataTask(), 'Succeeded');
    await cluster.untilBound('copy');
    await cluster.untilReason('copy', 'Populated');
    await untilNoDataTask();
    expect((await cluster.volumes()).map(nodeOfVolume)).toEqual(['n2', 'n2']);
  });
});

describe('a claim explains', () => {
  it('a source that is missing, not ready or larger, and proceeds when it can', async () => {
    await cluster.createClaim('copy', clone);
    await cluster.untilReason('copy', 'SourceNotFound');
    await cluster.createClaim('data', { storage: '2Gi' });
    await cluster.untilReason('copy', 'SourceNotReady');
    cluster.cell.startScheduler();
    await cluster.cell.createTask('db', {
      volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }],
    });
    expect((await cluster.untilReason('copy', 'SourceTooLarge')).message).toContain('needs 2Gi');
    expect(await cluster.volumes()).toHaveLength(1);
  });

  it("that the source's node has no room", async () => {
    await cluster.boundClaim('data', { storage: '4Gi' });
    await cluster.createClaim('copy', { ...clone, storage: '4Gi' });
    expect((await cluster.untilReason('copy', 'ProvisioningFailed')).message).toContain('n2');
  });

  it('that it does not overwrite the volume that it names', async () => {
    const volumeName = await cluster.boundClaim('data');
    await cluster.createClaim('copy', { spec: { dataSource, volumeName } });
    await cluster.untilReason('copy', 'ExistingVolume');
    expect(await cluster.dataTasks()).toEqual([]);
  });

  it('a kind of source that Gantry does not know', async () => {
    await cluster.createClaim('copy', {
      spec: { dataSourceRef: { apiGroup: 'example.com', kind: 'Seed', name: 'a' } },
    });
    expect((await cluster.untilReason('copy', 'UnsupportedSource')).message).toContain(
      'PersistentVolumeClaim',
    );
  });
});

it('a source without a name is rejected', async () => {
  const creation = cluster.createClaim('copy', {
    spec: { dataSource: { kind: 'PersistentVolumeClaim', name: '' } },
  });
  await expect(creation).rejects.toThrow('spec.dataSource.name');
});

it('a tenant cannot copy the claim of another namespace', async () => {
  const volumeName = await cluster.boundClaim('data');
  const [namespace, tenant] = ['team', await cluster.tenant('team')];
  await cluster.createClaim(
    'far',
    { namespace, spec: { dataSourceRef: { ...dataSource, namespace: 'default' } } },
    tenant,
  );
  await cluster.untilReason('far', 'UnsupportedSource', namespace);
  await cluster.createClaim('copy', { namespace, ...clone }, tenant);
  await cluster.untilReason('copy', 'SourceNotFound', namespace);
  await cluster.createClaim('data', { namespace, spec: { volumeName } }, tenant);
  await cluster.untilReason('copy', 'SourceNotReady', namespace);
  expect(await cluster.dataTasks()).toEqual([]);
});

it('the claim of an external provisioner is left to that provisioner', async () => {
  await cluster.boundClaim('data');
  await cluster.client.create(StorageClass, {
    metadata: { name: 'theirs' },
    provisioner: 'example.com/disks',
  });
  await cluster.createClaim('copy', { spec: { dataSource, storageClassName: 'theirs' } });
  await cluster.until(
    async () =>
      (await cluster.claim('copy')).metadata.annotations?.['volume.kubernetes.io/storage-provisioner'],
  );
  expect((await cluster.claim('copy')).status.conditions).toBeUndefined();
});

async function createNfsClaim(mode: 'ReadWriteOnce' | 'ReadWriteMany'): Promise<void> {
  const accessModes = [mode];
  await cluster.client.create(PersistentVolume, {
    metadata: { name: 'export' },
    spec: { accessModes, capacity: { storage: '1Gi' }, nfs: { server: 'files.example', path: '/export' } },
  });
  await cluster.createClaim('data', { spec: { accessModes, storageClassName: '', volumeName: 'export' } });
  await cluster.untilBound('data');
}

const cloneNow = { ...clone, annotations: { [populateNowAnnotation]: 'true' } };

describe('a clone of a ReadWriteOnce network volume', () => {
  const startUser = (node: string) =>
    cluster.cell.createTask('db', {
      volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }],
      nodeSelector: { 'kubernetes.io/hostname': node },
    });
  beforeEach(async () => {
    await createNfsClaim('ReadWriteOnce');
    cluster.cell.startScheduler();
  });

  it("is filled on the node of the source's task", async () => {
    await startUser('n2');
    await cluster.until(() => cluster.cell.nodeOfTask('db'));
    await cluster.createClaim('copy', cloneNow);
    expect((await cluster.untilDataTask()).spec.nodeName).toBe('n2');
  });

  it("keeps the source's task off other nodes during an attempt, and then follows it", async () => {
    await cluster.createClaim('copy', cloneNow);
    const first = await cluster.untilDataTask();
    await startUser('n2');
    await cluster.until(async () =>
      JSON.stringify((await cluster.cell.task('db')).status).includes('is ReadWriteOnce and in use on n1'),
    );
    await cluster.finish(first, 'Failed');
    await cluster.until(async () => (await cluster.cell.nodeOfTask('db')) === 'n2');
    await cluster.cell.cluster.clock.advance(30_000);
    const { metadata } = await cluster.until(async () =>
      (await cluster.volumes()).find(({ metadata }) => metadata.finalizers?.join() === localVolumeFinalizer),
    );
    // The node's agent removes the finalizer once it has deleted the partial copy.
    const body = { metadata: { finalizers: null } };
    await cluster.client.patch(PersistentVolume, metadata, { type: 'merge', body });
    expect((await cluster.untilDataTask()).spec.nodeName).toBe('n2');
  });
});

describe('a claim whose source any node can read', () => {
  beforeEach(() => createNfsClaim('ReadWriteMany'));

  it('reports the loss of its node, and is filled on another once that node is removed', async () => {
    await cluster.createClaim('copy', cloneNow);
    const lost = await cluster.untilDataTask();
    await cluster.finish(lost, 'Unknown');
    expect((await cluster.untilReason('copy', 'NodeUnreachable')).message).toContain("'gantry remove n1'");
    await cluster.client.delete(Node, { name: 'n1' });
    await cluster.plane.controllersClient().delete(Task, lost.metadata, { gracePeriodSeconds: 0 });
    await cluster.finish(await cluster.untilDataTask(), 'Succeeded');
    await cluster.untilBound('copy');
    await cluster.untilReason('copy', 'Populated');
    expect((await cluster.volumes()).map(nodeOfVolume)).toEqual([undefined, 'n2']);
  });

  it('is filled on the node of its first task', async () => {
    cluster.cell.startScheduler();
    await cluster.createClaim('copy', clone);
    await cluster.untilReason('copy', 'WaitForFirstConsumer');
    await cluster.cell.createTask('db', { ...mounts, nodeSelector: { 'kubernetes.io/hostname': 'n2' } });
    const task = await cluster.untilDataTask();
    expect([task.spec.nodeName, await cluster.cell.nodeOfTask('db')]).toEqual(['n2', undefined]);
    await cluster.finish(task, 'Succeeded');
    await cluster.until(async () => (await cluster.cell.nodeOfTask('db')) === 'n2');
    expect((await cluster.untilReason('copy', 'Populated')).message).toContain('consistent only if');
  });

  it('is filled at once on request, on the node with the most room', async () => {
    await cluster.boundClaim('other');
    await cluster.createClaim('copy', cloneNow);
    expect((await cluster.untilDataTask()).spec.nodeName).toBe('n1');
  });

  describe('and that is filled at once for a waiting task', () => {
    const other = { name: 'other', persistentVolumeClaim: { claimName: 'other' } };
    const on = (node: string) => ({ nodeSelector: { 'kubernetes.io/hostname': node } });
    const nodeOfCopy = async (spec: object) => {
      await cluster.cell.createTask('db', { ...mounts, ...spec });
      await cluster.boundClaim('other');
      await cluster.createClaim('copy', cloneNow);
      return (await cluster.untilDataTask()).spec.nodeName;
    };

    it("joins the task's other claim", async () => {
      expect(await nodeOfCopy({ volumes: [...mounts.volumes, other] })).toBe('n2');
    });

    it('uses a tainted node that the task requires', async () => {
      const body = { spec: { taints: [{ key: 'databases', effect: 'NoSchedule' }] } };
      await cluster.client.patch(Node, { name: 'n2' }, { type: 'merge', body });
      const tolerations = [{ key: 'databases', operator: 'Exists' }];
      expect(await nodeOfCopy({ ...on('n2'), tolerations })).toBe('n2');
    });

    it('uses the node with the most room if none suits the task', async () => {
      expect(await nodeOfCopy(on('n3'))).toBe('n1');
    });
  });
});
