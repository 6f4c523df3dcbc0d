/**
 * Tests dynamic provisioning through the annotations of Kubernetes, with the real API server, scheduler and
 * volume controllers. The test plays the external provisioner, or kube-scheduler.
 */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  Event,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  StorageClass,
} from '../../../../api/kinds/resources.ts';
import {
  affinityTo,
  selectedNodeAnnotation,
  selectedNodeOf,
} from '../../../../api/kinds/storage/volume-names.ts';
import { readAllocation } from '../../../../api/server/writes/allocation.ts';
import { Scheduler } from '../../../../scheduler/scheduler.ts';
import type { TestTaskOptions } from '../../../scheduler/core-cluster.ts';
import { SchedulerCluster } from '../../../scheduler/scheduler-cluster.ts';
import { ControlPlane } from '../../control-plane.ts';

const provisioner = 'example.com/directories';
const key = { namespace: 'default', name: 'data' };
const mounts: TestTaskOptions = { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] };
let cell: SchedulerCluster;
let plane: ControlPlane;

function startControllers(): void {
  const isChosen = (name: string): boolean => name === 'claims' || name === 'volumes';
  plane.startControllers(undefined, { clock: cell.cluster.clock, isChosen });
}

beforeEach(async () => {
  cell = await SchedulerCluster.open();
  plane = ControlPlane.around(cell.cluster);
  const allocatable = { cpu: '4', pods: '10', 'ephemeral-storage': '6Gi' };
  for (const name of ['n1', 'n2'])
    await cell.createNode(name, { allocatable, provisionsVolumes: true, labels: { rack: name } });
  startControllers();
});
afterEach(async () => {
  await plane.stopControllers();
  await cell.close();
});

const claim = (name = 'data') => cell.cluster.client.get(PersistentVolumeClaim, { ...key, name });
const volumes = async () => (await cell.cluster.client.list(PersistentVolume)).items;
const select = (node: string | null, name = 'data') => {
  const body = { metadata: { annotations: { [selectedNodeAnnotation]: node } } };
  return cell.cluster.client.patch(PersistentVolumeClaim, { ...key, name }, { type: 'merge', body });
};
const untilEvent = (reason: string, text = '') =>
  cell.cluster.until(async () => {
    const { items } = await cell.cluster.client.list(Event);
    return items.some((event) => event.reason === reason && event.message?.includes(text));
  });

async function createClaim(storageClassName: string, name = 'data'): Promise<void> {
  await cell.cluster.client.create(PersistentVolumeClaim, {
    metadata: { ...key, name },
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '4Gi' } }, storageClassName },
  });
}

describe('a claim of an external provisioner', () => {
  async function createExternalClaim(changes: Partial<StorageClass> = {}): Promise<void> {
    const own = { provisioner, volumeBindingMode: 'WaitForFirstConsumer' as const, ...changes };
    await cell.cluster.client.create(StorageClass, { ...own, metadata: { name: 'external' } });
    await createClaim('external');
  }

  /** Waits for the annotations that a provisioner acts on, and returns the selected node. */
  async function untilAsked(): Promise<string | undefined> {
    await untilEvent('ExternalProvisioning', provisioner);
    const asked = await claim();
    expect(asked.metadata.annotations).toMatchObject({
      'volume.kubernetes.io/storage-provisioner': provisioner,
      'volume.beta.kubernetes.io/storage-provisioner': provisioner,
    });
    return selectedNodeOf(asked);
  }

  async function provision(node: string): Promise<void> {
    const { uid = '' } = (await claim()).metadata;
    await cell.cluster.client.create(PersistentVolume, {
      metadata: { name: 'made', annotations: { 'pv.kubernetes.io/provisioned-by': provisioner } },
      spec: {
        accessModes: ['ReadWriteOnce'],
        capacity: { storage: '4Gi' },
        hostPath: { path: '/opt/made', type: 'DirectoryOrCreate' },
        nodeAffinity: affinityTo(node),
        claimRef: { ...key, uid },
        persistentVolumeReclaimPolicy: 'Delete',
        storageClassName: 'external',
      },
    });
  }

  const untilOn = (task: string, node: string | undefined) =>
    cell.cluster.until(async () => (await cell.nodeOfTask(task)) === node);
  const onFirstRack = { nodeSelector: { rack: 'n1' }, requests: { cpu: '3' } };

  it('gets its node from the scheduler, and its task keeps the capacity until the volume exists', async () => {
    cell.startScheduler();
    await createExternalClaim();
    await untilEvent('WaitForFirstConsumer');
    expect((await claim()).metadata.annotations).toBeUndefined();
    await cell.createTask('db', { ...mounts, ...onFirstRack });
    expect(await untilAsked()).toBe('n1');
    await untilEvent('WaitingForVolume', '"data" to get a volume on node n1');
    await cell.createTask('rival', onFirstRack);
    await untilEvent('FailedScheduling', 'insufficient cpu');
    await provision('n1');
    await untilOn('db', 'n1');
    expect((await cell.task('db')).spec.claimPaths).toEqual({ data: '/opt/made' });
  });

  it('with binding mode Immediate is provisioned without a node, and its task follows the volume', async () => {
    cell.startScheduler();
    await createExternalClaim({ volumeBindingMode: 'Immediate' });
    await cell.createTask('db', mounts);
    await untilEvent('FailedScheduling', `is waiting for the external provisioner ${provisioner}`);
    expect(await untilAsked()).toBeUndefined();
    await provision('n2');
    await untilOn('db', 'n2');
  });

  it('gets a node within allowedTopologies', async () => {
    cell.startScheduler();
    await createExternalClaim({
      allowedTopologies: [{ matchLabelExpressions: [{ key: 'rack', values: ['n2'] }] }],
    });
    await cell.createTask('db', mounts);
    expect(await untilAsked()).toBe('n2');
  });

  it('gets a node again if the provisioner removes the annotation', async () => {
    cell.startScheduler();
    await createExternalClaim();
    await cell.createTask('db', mounts);
    expect(await untilAsked()).toBe('n1');
    await cell.cluster.client.patch(
      Node,
      { name: 'n1' },
      { type: 'merge', body: { spec: { unschedulable: true } } },
    );
    await select(null);
    await cell.cluster.until(async () => selectedNodeOf(await claim()) === 'n2');
  });

  it('keeps its node when the scheduler and the controllers are replaced while it waits', async () => {
    const { clock, random } = cell.cluster;
    const client = cell.schedulerClient();
    const first = new Scheduler({ client, name: 'default-scheduler', clock, random });
    const term = new AbortController();
    first.watch();
    const led = first.lead(client, term.signal);
    await createExternalClaim();
    await select('n2');
    await cell.createTask('db', mounts);
    await untilEvent('WaitingForVolume', 'on node n2');
    term.abort();
    await Promise.all([led.then(() => first.stop()), plane.stopControllers()]);
    await provision('n2');
    cell.startScheduler();
    startControllers();
    await untilOn('db', 'n2');
  });

  it('does not let its waiting task block one of a higher priority', async () => {
    cell.startScheduler();
    await createExternalClaim();
    await cell.createTask('db', { ...mounts, ...onFirstRack, priorityClassName: 'batch' });
    await untilAsked();
    await cell.createTask('urgent', { ...onFirstRack, priorityClassName: 'production' });
    await untilOn('urgent', 'n1');
  });

  it('leaves the deletion of its volume to the provisioner', async () => {
    await createExternalClaim({ volumeBindingMode: 'Immediate' });
    await provision('n1');
    await untilEvent('Bound');
    await cell.cluster.until(async () => (await volumes())[0]?.status.phase === 'Bound');
    await cell.cluster.client.delete(PersistentVolumeClaim, key);
    await cell.cluster.until(async () => (await volumes())[0]?.status.phase === 'Released');
    await cell.cluster.clock.advance(60_000);
    expect((await volumes()).map(({ metadata }) => metadata.deletionTimestamp)).toEqual([undefined]);
  });
});

describe('a local claim for which another scheduler has selected a node', () => {
  const untilBound = () =>
    cell.cluster.until(
      async () => (await claim()).metadata.annotations?.['pv.kubernetes.io/bind-completed'] === 'yes',
    );

  it("is bound to a new volume there, which counts against the node's disk", async () => {
    await createClaim('local');
    await select('n2');
    await untilBound();
    const { volumeName = '' } = (await claim()).spec;
    expect(await volumes()).toMatchObject([
      { spec: { local: { path: `/volumes/${volumeName}` }, nodeAffinity: affinityTo('n2') } },
    ]);
    const { kv } = await cell.cluster.store.get('/registry/allocations/n2');
    expect(readAllocation(kv).volumes).toEqual({ [volumeName]: 4 * 1024 ** 3 });
    await createClaim('local', 'second');
    await select('n2', 'second');
    await untilEvent('ProvisioningFailed', 'it does not fit on node n2');
    expect(selectedNodeOf(await claim('second'))).toBeUndefined();
    expect(await volumes()).toHaveLength(1);
  });

  it.each(['gone', '../namespaces/other/secrets/x'])(
    'loses the selection of the unknown node %s',
    async (node) => {
      await createClaim('local');
      await select(node);
      await untilEvent('ProvisioningFailed', `node ${node} does not exist`);
      expect([selectedNodeOf(await claim()), await volumes()]).toEqual([undefined, []]);
    },
  );
});
