/** The class over a directory that all nodes have mounted. The test reports the outcome of the data tasks. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Node, PersistentVolume, PersistentVolumeClaim, Task } from '../../../../api/kinds/resources.ts';
import { directoryFinalizer, directoryProvisioner } from '../../../../api/kinds/storage/directory-volume.ts';
import { dataTaskLabel } from '../../../../api/kinds/storage/volume-names.ts';
import { isTerminal } from '../../../../api/kinds/tasks/task-phase.ts';
import { ownerReference } from '../../../../api/meta/object-meta.ts';
import { FaultyClient } from '../../../../client/testing/faulty-client.ts';
import { decideDirectory } from '../../../../controllers/storage/volumes/shared-directory/decide.ts';
import { VolumeCluster } from './volume-cluster.ts';

let cluster: VolumeCluster;
const directory = { provisioner: directoryProvisioner, parameters: { path: '/mnt/files' } };
beforeEach(async () => {
  cluster = await VolumeCluster.open();
  await cluster.createClass('files', directory);
});
afterEach(() => cluster.close());

const createClaim = (storageClassName = 'files'): Promise<void> =>
  cluster.createClaim('data', { storageClassName, accessModes: ['ReadWriteMany'] });
const deleteClaim = (): Promise<unknown> =>
  cluster.client.delete(PersistentVolumeClaim, { namespace: 'default', name: 'data' });
const dataTasks = (): Promise<Task[]> => cluster.plane.tasks('kube-system');
const untilNoVolume = (): Promise<unknown> =>
  cluster.until(async () => (await cluster.volumes()).length === 0);

function setStatus({ metadata: { namespace, name } }: Task, status: object): Promise<Task> {
  const patch = { type: 'merge', body: { status } } as const;
  return cluster.client.patch(Task, { namespace, name }, patch, { subresource: 'status' });
}

/** Ends the next data task of the purpose, and returns its node. */
async function finish(purpose: string, phase = 'Succeeded'): Promise<string | undefined> {
  const task = await cluster.until(async () =>
    (await dataTasks()).find(
      ({ metadata, status }) => metadata.labels?.[dataTaskLabel] === purpose && !isTerminal(status.phase),
    ),
  );
  await setStatus(task, phase === 'Failed' ? { phase, message: 'not mounted' } : { phase });
  return task.spec.nodeName;
}

it('binds a claim once its subdirectory exists, and deletes that before the volume', async () => {
  await createClaim();
  await cluster.createTask('web', ['data']);
  await cluster.untilPending('web', 'is being bound to its volume');
  await finish('create-directory');
  const name = await cluster.untilBound('data');
  expect((await cluster.volumes())[0]?.spec.hostPath).toEqual({
    path: `/mnt/files/${name}`,
    type: 'Directory',
  });
  expect(await cluster.untilScheduled('web')).not.toBe('old');
  await cluster.cell.reportStopped('web');
  await deleteClaim();
  expect([await finish('delete-directory', 'Failed'), await finish('delete-directory', 'Failed')]).toEqual([
    'n1',
    'n2',
  ]);
  await cluster.untilEvent("failed to delete the volume's data: on node n2: not mounted");
  expect(await cluster.volumes()).toHaveLength(1);
  await finish('delete-directory');
  await untilNoVolume();
  await cluster.until(async () => (await dataTasks()).length === 0);
});

it('says on the claim why no node can create the subdirectory, and keeps trying', async () => {
  await createClaim();
  for (const _node of ['n1', 'n2']) await finish('create-directory', 'Failed');
  await cluster.untilEvent("cannot create the volume's directory: on node n2: not mounted");
  expect((await cluster.claim('data')).status.conditions).toMatchObject([{ type: 'ProvisioningFailed' }]);
  expect(await finish('create-directory')).toBe('n1');
  await cluster.untilBound('data');
  expect((await cluster.claim('data')).status.conditions ?? []).toEqual([]);
});

it('keeps the data with the Retain policy, even when the volume is deleted', async () => {
  await cluster.createClass('kept', { ...directory, reclaimPolicy: 'Retain' });
  await createClaim('kept');
  await finish('create-directory');
  const name = await cluster.untilBound('data');
  await deleteClaim();
  await cluster.until(async () => (await cluster.volumes())[0]?.status.phase === 'Released');
  await cluster.client.delete(PersistentVolume, { name });
  await untilNoVolume();
  expect((await dataTasks()).filter(({ metadata }) => metadata.name.startsWith('delete'))).toEqual([]);
});

it('deletes the data only while the volume has its finalizer, which stays while no node is ready', async () => {
  await createClaim();
  await finish('create-directory');
  const volume = await cluster.client.get(PersistentVolume, { name: await cluster.untilBound('data') });
  const actions = (finalizer: string, nodes: readonly Node[]): string[] => {
    const metadata = {
      ...volume.metadata,
      deletionTimestamp: '2030-01-01T00:00:00Z',
      finalizers: [finalizer],
    };
    return decideDirectory({ ...volume, metadata }, { tasks: [], nodes, nowMs: 0 }).map(
      (action) => action.do,
    );
  };
  const { items: nodes } = await cluster.client.list(Node);
  expect(actions(directoryFinalizer, nodes)).toEqual(['run']);
  expect(actions(directoryFinalizer, [])).toEqual(['report']);
  expect(actions('example.com/keep', nodes)).toEqual([]);
});

it('removes the volume of a claim that is deleted before it is bound', async () => {
  await createClaim();
  await cluster.until(async () => (await dataTasks()).length === 1);
  await deleteClaim();
  await untilNoVolume();
  expect(await cluster.client.list(PersistentVolumeClaim)).toMatchObject({ items: [] });
});

it("ignores a tenant's task that poses as the data task", async () => {
  await createClaim();
  const volume = await cluster.until(async () => (await cluster.volumes())[0]);
  const labels = { [dataTaskLabel]: 'create-directory' };
  const forged = await cluster.client.create(Task, {
    metadata: { namespace: 'default', name: 'forged-9', labels, ownerReferences: [ownerReference(volume)] },
    spec: { nodeName: 'n1', containers: [{ name: 'main', command: ['true'] }] },
  });
  await setStatus(forged, { phase: 'Succeeded' });
  for (const _node of ['n1', 'n2']) await finish('create-directory', 'Failed');
  expect((await cluster.claim('data')).status.phase).toBe('Pending');
});

it.each([
  ['create', 'PersistentVolume'],
  ['create', 'Task'],
  ['patch', 'PersistentVolume'],
] as const)('makes one volume if the controllers are killed after the %s of a %s', async (verb, kind) => {
  await cluster.plane.stopControllers();
  const faulty = new FaultyClient(cluster.plane.controllersClient()).inject({
    verb,
    kind,
    fault: 'crashAfter',
  });
  cluster.startControllers(() => faulty.client);
  await createClaim();
  if (verb === 'patch') await finish('create-directory');
  await cluster.until(() => faulty.crashed);
  await cluster.plane.stopControllers();
  cluster.startControllers();
  if (verb !== 'patch') await finish('create-directory');
  await cluster.untilBound('data');
  await cluster.until(async () => (await dataTasks()).length === 0);
  expect(await cluster.volumes()).toHaveLength(1);
});
