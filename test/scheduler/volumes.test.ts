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
import { encryptedClass } from '../kit/encrypted-class.ts';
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
  let fixture: CoreCluster;
  beforeEach(() => {
    fixture = new CoreCluster({
      n1: disk('6Gi'),
      n2: disk('10Gi'),
      bare: { allocatable: { cpu: '64', pods: '10' } },
    });
    fixture.state.claims.setStorageClass(local);
  });

  it('preempts tasks for the disk that its volume needs, on nodes that can provision volumes', () => {
    const scratch = (amount: string) => ({ requests: { 'ephemeral-storage': amount } });
    fixture = new CoreCluster({ n1: disk('6Gi'), n2: { ...disk('6Gi'), provisionsVolumes: false } })
      .run('big', 'n1', scratch('4Gi'))
      .run('small', 'n1', scratch('1Gi'))
      .run('other', 'n2', scratch('6Gi'));
    fixture.state.claims.setStorageClass(local);
    fixture.state.claims.setClaim(claimOf('data'));
    const task = schedulingTask(taskOf('db', { ...mounts('data'), priority: 200_000 }));
    const found = new PreemptionIndex(fixture.profile, fixture.state).find(task);
    expect([found?.node, ...(found?.victims ?? []).map(({ key }) => key)]).toEqual(['n1', 'default/big']);
  });

  it('gets an encrypted volume only on a node that can encrypt', () => {
    const answerWith = (volumeTypes: string[]) => {
      fixture = new CoreCluster({ n1: disk('60Gi'), n2: { ...disk('6Gi'), volumeTypes } });
      fixture.state.claims.setStorageClass(encryptedClass);
      fixture.state.claims.setClaim(claimOf('data', { storageClassName: 'encrypted' }));
      return fixture.answer(mounts('data'));
    };
    expect(answerWith(['encrypted'])).toBe('n2');
    expect(answerWith([])).toContain('2 without support for encrypted volumes');
  });

  it("is placed on its volume's node", () => {
    fixture.state.claims.setClaim(claimOf('data'));
    for (const node of ['n1', 'n2']) {
      fixture.state.claims.setVolume(volumeOf('data', node));
      expect(fixture.answer(mounts('data'))).toBe(node);
    }
    fixture.state.removeNode('n2');
    expect(fixture.answer(mounts('data'))).toBe(
      '0/2 nodes are available: 2 without the volume of PersistentVolumeClaim "data"',
    );
  });

  it('ignores the retained volume of a deleted claim of the same name', () => {
    const { claims } = fixture.state;
    const current = volumeOf('data', 'n1');
    const retained = { ...volumeOf('data', 'n2'), metadata: { name: 'pv-old' } };
    retained.spec.claimRef = { namespace: 'default', name: 'data', uid: 'uid-of-deleted' };
    claims.setClaim(claimOf('data', { volumeName: current.metadata.name }));
    claims.setVolume(current);
    claims.setVolume(retained);
    expect(fixture.answer(mounts('data'))).toBe('n1');
    claims.setVolume(retained, true);
    expect(fixture.answer(mounts('data'))).toBe('n1');
  });

  it('that are unbound goes to a node with enough disk, or reports the shortfall', () => {
    fixture.state.claims.setClaim(claimOf('big', { resources: { requests: { storage: '8Gi' } } }));
    expect(fixture.answer(mounts('big'))).toBe('n2');
    fixture.state.claims.setVolume(volumeOf('other', 'n2'));
    expect(fixture.answer(mounts('big'))).toBe(
      '0/3 nodes are available: 2 insufficient ephemeral-storage for volumes, 1 without a volume directory for local volumes (rootless nodes have none); closest node n1 needs 2Gi more ephemeral-storage (8Gi requested, 6Gi allocatable)',
    );
  });

  it('that are unbound follows the first task placed with them, even before that bind is observed', () => {
    fixture.state.claims.setClaim(claimOf('data'));
    fixture.state.assume(schedulingTask(taskOf('first', mounts('data'))), 'n1');
    expect(fixture.answer(mounts('data'))).toBe('n1');
    fixture.state.forget('uid-of-first');
    fixture.state.assume(schedulingTask(taskOf('first', mounts('data'))), 'n2');
    expect(fixture.answer(mounts('data'))).toBe('n2');
  });

  it('is unschedulable if its volumes are on different nodes', () => {
    for (const [claim, node] of [
      ['left', 'n1'],
      ['right', 'n2'],
    ] as const) {
      fixture.state.claims.setClaim(claimOf(claim));
      fixture.state.claims.setVolume(volumeOf(claim, node));
    }
    expect(fixture.answer(mounts('left', 'right'))).toContain('without the volume of PersistentVolumeClaim');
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
    if (spec) fixture.state.claims.setClaim(claimOf('data', spec));
    expect(fixture.answer(mounts('data'))).toBe(
      `0/3 nodes are available: 3 excluded (PersistentVolumeClaim "data" ${problem})`,
    );
  });

  it('that are ReadWriteOncePod waits for the task that uses them', () => {
    fixture.state.claims.setClaim(claimOf('own', { accessModes: ['ReadWriteOncePod'] }));
    fixture.state.claims.setVolume(volumeOf('own', 'n1'));
    fixture.run('holder', 'n1', mounts('own'));
    expect(fixture.answer(mounts('own'))).toContain(
      'PersistentVolumeClaim "own" is ReadWriteOncePod and already in use by another task',
    );
    fixture.state.removeTask('uid-of-holder');
    expect(fixture.answer(mounts('own'))).toBe('n1');
  });

  it('gets the same decision from the class index as from a full scan, as its claim changes', () => {
    const index = new ClassIndex(fixture.profile, fixture.state.snapshot);
    const asked = schedulingTask(taskOf('asked', mounts('data')));
    const agree = (): void => expect(index.schedule(asked).node).toBe(fixture.decide(mounts('data')).node);
    agree();
    fixture.state.claims.setClaim(claimOf('data'));
    agree();
    fixture.state.claims.setVolume(volumeOf('data', 'n1'));
    agree();
    fixture.state.claims.setVolume(volumeOf('data', 'n2'));
    agree();
    fixture.state.claims.setVolume(volumeOf('data', 'n2'), true);
    agree();
  });

  it('releases disk when its volume is deleted, and the slot of a removed node is reused', () => {
    const { snapshot } = fixture.state;
    const free = (): number => snapshot.resource('ephemeral-storage')?.free[0] ?? 0;
    const before = free();
    fixture.state.claims.setClaim(claimOf('data'));
    fixture.state.assume(schedulingTask(taskOf('first', mounts('data'))), 'n1');
    expect(free()).toBe(before - 4 * 1024 ** 3);
    fixture.state.claims.setVolume(volumeOf('data', 'n1'));
    expect(free()).toBe(before - 4 * 1024 ** 3);
    fixture.state.removeTask('uid-of-first');
    expect(free()).toBe(before - 4 * 1024 ** 3);
    fixture.state.removeNode('n1');
    fixture.state.claims.setVolume(volumeOf('data', 'n1'), true);
    fixture.state.setNode(nodeOf('n4', disk('1Gi')));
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
  let fixture: SchedulerCluster;
  beforeEach(async () => {
    fixture = await SchedulerCluster.open();
    for (const name of ['n1', 'n2', 'n3']) await fixture.createNode(name, disk('10Gi'));
    fixture.startScheduler();
  });
  afterEach(() => fixture.close());

  const createClaim = async (name: string): Promise<void> => {
    const { spec } = claimOf(name);
    await fixture.cluster.client.create(PersistentVolumeClaim, {
      metadata: { namespace: 'default', name },
      spec,
    });
  };

  it('places all tasks of a new claim on one node, including tasks created before the claim', async () => {
    for (const name of ['a', 'b', 'c']) await fixture.createTask(name, mounts('data'));
    await fixture.cluster.until(
      async () => (await fixture.task('c')).status.pending?.message.includes('not found') ?? false,
    );
    await createClaim('data');
    await fixture.cluster.until(async () => (await fixture.boundTasks()).length === 3);
    const nodes = (await fixture.boundTasks()).map(({ spec }) => spec.nodeName);
    expect(new Set(nodes).size).toBe(1);
    const { items } = await fixture.cluster.client.list(PersistentVolume);
    expect(items.map(({ spec }) => spec.claimRef?.name)).toEqual(['data']);
    await fixture.reportStopped('a');
    await fixture.createTask('d', mounts('data'));
    await fixture.cluster.until(async () => (await fixture.nodeOfTask('d')) !== undefined);
    expect(await fixture.nodeOfTask('d')).toBe(nodes[0]);
    expect((await fixture.cluster.client.list(Task)).items).toHaveLength(3);
  });
});
