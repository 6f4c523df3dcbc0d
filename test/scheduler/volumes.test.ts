/**
 * Tests that tasks are placed on the node of their claims' volumes, and a new claim on a node with enough
 * disk.
 */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { PersistentVolume, PersistentVolumeClaim, StorageClass, Task } from '../../api/kinds/resources.ts';
import {
  affinityTo,
  localProvisioner,
  provisionedByAnnotation,
} from '../../api/kinds/storage/volume-names.ts';
import { ClassIndex } from '../../scheduler/core/class-index.ts';
import { PreemptionIndex } from '../../scheduler/core/preemption-index.ts';
import { schedulingTask } from '../../scheduler/core/snapshot/scheduling-task.ts';
import { WhatIfCluster } from '../../scheduler/what-if/what-if-cluster.ts';
import { CoreCluster, nodeOf, type TestNodeOptions, type TestTaskOptions, taskOf } from './core-cluster.ts';
import { SchedulerCluster } from './scheduler-cluster.ts';

const disk = (amount: string): TestNodeOptions => ({
  allocatable: { cpu: '4', pods: '10', 'ephemeral-storage': amount },
  provisionsVolumes: true,
});

const local: StorageClass = {
  apiVersion: StorageClass.apiVersion,
  kind: StorageClass.kind,
  metadata: { name: 'local' },
  provisioner: localProvisioner,
  reclaimPolicy: 'Delete',
  volumeBindingMode: 'WaitForFirstConsumer',
};

function claimOf(name: string, spec: Partial<PersistentVolumeClaim['spec']> = {}): PersistentVolumeClaim {
  return {
    apiVersion: PersistentVolumeClaim.apiVersion,
    kind: PersistentVolumeClaim.kind,
    metadata: { namespace: 'default', name, uid: `uid-of-${name}` },
    spec: {
      accessModes: ['ReadWriteOnce'],
      resources: { requests: { storage: '4Gi' } },
      storageClassName: 'local',
      volumeMode: 'Filesystem',
      ...spec,
    },
    status: { phase: 'Pending' },
  };
}

function volumeOf(claim: string, node: string, storage = '4Gi'): PersistentVolume {
  return {
    apiVersion: PersistentVolume.apiVersion,
    kind: PersistentVolume.kind,
    metadata: { name: `pv-${claim}`, annotations: { [provisionedByAnnotation]: localProvisioner } },
    spec: {
      accessModes: ['ReadWriteOnce'],
      capacity: { storage },
      local: { path: '/data' },
      nodeAffinity: affinityTo(node),
      claimRef: { namespace: 'default', name: claim, uid: `uid-of-${claim}` },
      persistentVolumeReclaimPolicy: 'Delete',
      volumeMode: 'Filesystem',
    },
    status: { phase: 'Bound' },
  };
}

const mounts = (...names: string[]): TestTaskOptions => ({
  volumes: names.map((claimName) => ({ name: claimName, persistentVolumeClaim: { claimName } })),
});

describe('a task with claims', () => {
  let cell: CoreCluster;
  beforeEach(() => {
    cell = new CoreCluster({
      n1: disk('6Gi'),
      n2: disk('10Gi'),
      bare: { allocatable: { cpu: '64', pods: '10' } },
    });
    cell.state.claims.setStorageClass(local);
  });

  it('preempts tasks for the disk that its volume needs, on nodes that can provision volumes', () => {
    const scratch = (amount: string) => ({ requests: { 'ephemeral-storage': amount } });
    cell = new CoreCluster({ n1: disk('6Gi'), n2: { ...disk('6Gi'), provisionsVolumes: false } })
      .run('big', 'n1', scratch('4Gi'))
      .run('small', 'n1', scratch('1Gi'))
      .run('other', 'n2', scratch('6Gi'));
    cell.state.claims.setStorageClass(local);
    cell.state.claims.setClaim(claimOf('data'));
    const task = schedulingTask(taskOf('db', { ...mounts('data'), priority: 200_000 }));
    const found = new PreemptionIndex(cell.profile, cell.state).find(task);
    expect([found?.node, ...(found?.victims ?? []).map(({ key }) => key)]).toEqual(['n1', 'default/big']);
  });

  it("is placed on its volume's node", () => {
    cell.state.claims.setClaim(claimOf('data'));
    for (const node of ['n1', 'n2']) {
      cell.state.claims.setVolume(volumeOf('data', node));
      expect(cell.answer(mounts('data'))).toBe(node);
    }
    cell.state.removeNode('n2');
    expect(cell.answer(mounts('data'))).toBe(
      '0/2 nodes are available: 2 without the volume of PersistentVolumeClaim "data"',
    );
  });

  it('ignores the retained volume of a deleted claim of the same name', () => {
    const { claims } = cell.state;
    const current = volumeOf('data', 'n1');
    const retained = { ...volumeOf('data', 'n2'), metadata: { name: 'pv-old' } };
    retained.spec.claimRef = { namespace: 'default', name: 'data', uid: 'uid-of-deleted' };
    claims.setClaim(claimOf('data', { volumeName: current.metadata.name }));
    claims.setVolume(current);
    claims.setVolume(retained);
    expect(cell.answer(mounts('data'))).toBe('n1');
    claims.setVolume(retained, true);
    expect(cell.answer(mounts('data'))).toBe('n1');
  });

  it('that are unbound goes to a node with enough disk, or reports the shortfall', () => {
    cell.state.claims.setClaim(claimOf('big', { resources: { requests: { storage: '8Gi' } } }));
    expect(cell.answer(mounts('big'))).toBe('n2');
    cell.state.claims.setVolume(volumeOf('other', 'n2'));
    expect(cell.answer(mounts('big'))).toBe(
      '0/3 nodes are available: 2 insufficient ephemeral-storage for volumes, 1 without a volume directory for local volumes (rootless nodes have none); closest node n1 needs 2Gi more ephemeral-storage (8Gi requested, 6Gi allocatable)',
    );
  });

  it('that are unbound follows the first task placed with them, even before that bind is observed', () => {
    cell.state.claims.setClaim(claimOf('data'));
    cell.state.assume(schedulingTask(taskOf('first', mounts('data'))), 'n1');
    expect(cell.answer(mounts('data'))).toBe('n1');
    cell.state.forget('uid-of-first');
    cell.state.assume(schedulingTask(taskOf('first', mounts('data'))), 'n2');
    expect(cell.answer(mounts('data'))).toBe('n2');
  });

  it('is unschedulable if its volumes are on different nodes', () => {
    for (const [claim, node] of [
      ['left', 'n1'],
      ['right', 'n2'],
    ] as const) {
      cell.state.claims.setClaim(claimOf(claim));
      cell.state.claims.setVolume(volumeOf(claim, node));
    }
    expect(cell.answer(mounts('left', 'right'))).toContain('without the volume of PersistentVolumeClaim');
  });

  it.each([
    ['not found', undefined],
    [
      'is unbound: no PersistentVolume matches it, and no StorageClass provisions one',
      { storageClassName: '' },
    ],
    ['is unbound: StorageClass "fast" does not exist', { storageClassName: 'fast' }],
    [
      'requests ReadWriteMany or ReadOnlyMany, which local volumes do not support',
      { accessModes: ['ReadWriteMany' as const] },
    ],
    ['requests a block device, which local volumes do not support', { volumeMode: 'Block' as const }],
    ['is waiting to be bound to the volume in spec.volumeName', { volumeName: 'somewhere' }],
  ])('waits while the claim %s', (problem, spec) => {
    if (spec) cell.state.claims.setClaim(claimOf('data', spec));
    expect(cell.answer(mounts('data'))).toBe(
      `0/3 nodes are available: 3 excluded (PersistentVolumeClaim "data" ${problem})`,
    );
  });

  it('that are ReadWriteOncePod waits for the task that uses them', () => {
    cell.state.claims.setClaim(claimOf('own', { accessModes: ['ReadWriteOncePod'] }));
    cell.state.claims.setVolume(volumeOf('own', 'n1'));
    cell.run('holder', 'n1', mounts('own'));
    expect(cell.answer(mounts('own'))).toContain(
      'PersistentVolumeClaim "own" is ReadWriteOncePod and already in use by another task',
    );
    cell.state.removeTask('uid-of-holder');
    expect(cell.answer(mounts('own'))).toBe('n1');
  });

  it('gets the same decision from the class index as from a full scan, as its claim changes', () => {
    const index = new ClassIndex(cell.profile, cell.state.snapshot);
    const asked = schedulingTask(taskOf('asked', mounts('data')));
    const agree = (): void => expect(index.schedule(asked).node).toBe(cell.decide(mounts('data')).node);
    agree();
    cell.state.claims.setClaim(claimOf('data'));
    agree();
    cell.state.claims.setVolume(volumeOf('data', 'n1'));
    agree();
    cell.state.claims.setVolume(volumeOf('data', 'n2'));
    agree();
    cell.state.claims.setVolume(volumeOf('data', 'n2'), true);
    agree();
  });

  it('releases disk when its volume is deleted, and the slot of a removed node is reused', () => {
    const { snapshot } = cell.state;
    const free = (): number => snapshot.resource('ephemeral-storage')?.free[0] ?? 0;
    const before = free();
    cell.state.claims.setClaim(claimOf('data'));
    cell.state.assume(schedulingTask(taskOf('first', mounts('data'))), 'n1');
    expect(free()).toBe(before - 4 * 1024 ** 3);
    cell.state.claims.setVolume(volumeOf('data', 'n1'));
    expect(free()).toBe(before - 4 * 1024 ** 3);
    cell.state.removeTask('uid-of-first');
    expect(free()).toBe(before - 4 * 1024 ** 3);
    cell.state.removeNode('n1');
    cell.state.claims.setVolume(volumeOf('data', 'n1'), true);
    cell.state.setNode(nodeOf('n4', disk('1Gi')));
    expect(free()).toBe(1024 ** 3);
  });

  it('would fit, according to gantry why, without a claim whose volume is on another node', () => {
    const task = taskOf('asked', { ...mounts('data'), nodeSelector: { 'kubernetes.io/hostname': 'n2' } });
    const claims = { claims: [claimOf('data')], volumes: [volumeOf('data', 'n1')], classes: [local] };
    const fork = new WhatIfCluster([nodeOf('n1', disk('6Gi')), nodeOf('n2', disk('6Gi'))], [], { claims });
    const relaxation = fork.relaxationsOf(task).find(({ kind }) => kind === 'claim');
    expect(relaxation?.text).toBe('if it did not use PersistentVolumeClaim "data", whose volume is on n1');
    const relaxed = { ...task, spec: { ...task.spec, ...relaxation?.change(task.spec) } };
    expect([fork.decide(task).node, fork.decide(relaxed).node]).toEqual([undefined, 'n2']);
  });
});

describe('a scheduler', () => {
  let cell: SchedulerCluster;
  beforeEach(async () => {
    cell = await SchedulerCluster.open();
    for (const name of ['n1', 'n2', 'n3']) await cell.createNode(name, disk('10Gi'));
    cell.startScheduler();
  });
  afterEach(() => cell.close());

  const createClaim = async (name: string): Promise<void> => {
    const { spec } = claimOf(name);
    await cell.cluster.client.create(PersistentVolumeClaim, {
      metadata: { namespace: 'default', name },
      spec,
    });
  };

  it('places all tasks of a new claim on one node, including tasks created before the claim', async () => {
    for (const name of ['a', 'b', 'c']) await cell.createTask(name, mounts('data'));
    await cell.cluster.until(
      async () => (await cell.task('c')).status.pending?.message.includes('not found') ?? false,
    );
    await createClaim('data');
    await cell.cluster.until(async () => (await cell.boundTasks()).length === 3);
    const nodes = (await cell.boundTasks()).map(({ spec }) => spec.nodeName);
    expect(new Set(nodes).size).toBe(1);
    const { items } = await cell.cluster.client.list(PersistentVolume);
    expect(items.map(({ spec }) => spec.claimRef?.name)).toEqual(['data']);
    await cell.reportStopped('a');
    await cell.createTask('d', mounts('data'));
    await cell.cluster.until(async () => (await cell.nodeOfTask('d')) !== undefined);
    expect(await cell.nodeOfTask('d')).toBe(nodes[0]);
    expect((await cell.cluster.client.list(Task)).items).toHaveLength(3);
  });
});
