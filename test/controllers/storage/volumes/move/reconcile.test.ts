// @module-tag ci
/** The steps of a VolumeMove, and how it ends when something goes wrong. scripts.test.ts tests the copy itself. */

import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  Job,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  PodDisruptionBudget,
  RoleBinding,
  StorageClass,
  Task,
  VolumeMove,
} from '../../../../../api/kinds/resources.ts';
import { isEncryptedVolume } from '../../../../../api/kinds/storage/encrypted-volume.ts';
import { nodeOfVolume } from '../../../../../api/kinds/storage/volume-names.ts';
import { isServing } from '../../../../../api/kinds/tasks/task-phase.ts';
import { ApiError } from '../../../../../api/meta/api-error.ts';
import { interceptClient } from '../../../../../client/client-interceptor.ts';
import {
  holdWrite,
  isReplacement,
  replacementVolume,
  switchClaims,
} from '../../../../../controllers/storage/volumes/claim-switch.ts';
import { dataTask as newDataTask } from '../../../../../controllers/storage/volumes/data-task.ts';
import { encryptedClass } from '../../../../kit/encrypted-class.ts';
import { MoveCluster, moveKey } from './move-cluster.ts';

let world: MoveCluster;
beforeEach(async () => {
  world = await MoveCluster.start();
});
afterEach(() => world.stop());

const merge = (body: Record<string, unknown>) => ({ type: 'merge', body }) as const;
const says = (text: string) => world.until(async () => !!(await world.status()).message?.includes(text));
const dataTask = async (part: string) =>
  (await world.tasks('kube-system')).find(({ metadata }) => metadata.name.includes(part))!;
const claimKey = { namespace: 'default', name: 'data' };

it('an encrypted volume moves to a node that can encrypt, and stays encrypted without its class', async () => {
  for (const node of ['n1', 'n3']) await world.setNode(node, { volumeTypes: ['encrypted'] });
  await world.client.create(StorageClass, encryptedClass);
  await world.client.create(PersistentVolumeClaim, {
    metadata: claimKey,
    spec: {
      storageClassName: 'encrypted',
      accessModes: ['ReadWriteOnce'],
      resources: { requests: { storage: '1Gi' } },
    },
  });
  await world.run('db', ['data']);
  await world.client.delete(StorageClass, encryptedClass.metadata);
  await world.startMove();
  await world.ended();
  await world.expectSettledOn('n3');
  expect((await world.volumes()).map(isEncryptedVolume)).toEqual([true]);
});

it('claims that tasks use together move together, and the downtime is measured', async () => {
  await world.run('db', ['data', 'wal']);
  await world.run('archiver', ['wal', 'archive']);
  await world.startMove('n3');
  expect(await world.ended()).toMatchObject({
    phase: 'Succeeded',
    claims: ['data', 'wal', 'archive'],
    stoppedTasks: 2,
    message: expect.stringMatching(/^moved to node n3; downtime 0\.\ds$/),
  });
  await world.expectSettledOn('n3');
});

it('an old volume with reclaim policy Retain is kept, and the new one has that policy', async () => {
  await world.run('db', ['data']);
  const { metadata } = (await world.volumes())[0]!;
  await world.client.patch(
    PersistentVolume,
    metadata,
    merge({ spec: { persistentVolumeReclaimPolicy: 'Retain' } }),
  );
  await world.startMove('n2');
  expect((await world.ended()).message).toContain(`the old volume ${metadata.name} is retained`);
  const rows = (await world.volumes()).map((one) => [
    nodeOfVolume(one),
    one.status.phase,
    one.spec.persistentVolumeReclaimPolicy,
  ]);
  expect(rows.sort()).toEqual([
    ['n1', 'Released', 'Retain'],
    ['n2', 'Bound', 'Retain'],
  ]);
});

it('a move that succeeds before its old volume is deleted names that volume', async () => {
  await world.run('db', ['data']);
  const { name, finalizers = [] } = (await world.volumes())[0]!.metadata;
  const blocked = merge({ metadata: { finalizers: [...finalizers, 'example.com/keep'] } });
  await world.client.patch(PersistentVolume, { name }, blocked);
  await world.startMove('n2');
  await says('deleting the old volume');
  const overdue = merge({ status: { switchTime: '2000-01-01T00:00:00.000000Z' } });
  await world.client.patch(VolumeMove, moveKey, overdue, { subresource: 'status' });
  expect(await world.ended()).toMatchObject({
    phase: 'Succeeded',
    message: expect.stringContaining(`the old volume ${name} has not been deleted yet`),
  });
});

describe('the target node', () => {
  const apart = { labelSelector: { matchLabels: { app: 'peer' } }, topologyKey: 'kubernetes.io/hostname' };
  beforeEach(async () => {
    const affinity = { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [apart] } };
    await world.run('db', ['data'], { task: { affinity } });
    await world.client.create(Task, {
      metadata: { namespace: 'default', name: 'peer', labels: { app: 'peer' } },
      spec: { nodeName: 'n2', containers: [{ name: 'main', image: 'busybox' }] },
    });
  });

  it("satisfies the tasks' constraints", async () => {
    await world.startMove();
    expect(await world.ended()).toMatchObject({ phase: 'Succeeded', targetNode: 'n3' });
  });

  it.each([
    ['n2', 'does not fit on node n2'],
    ['n3', 'insufficient ephemeral-storage'],
    ['n9', 'node "n9" not found'],
  ])('is refused if it is %s', async (node, message) => {
    await world.setNode('n3', { allocatable: { 'ephemeral-storage': '500Mi' } });
    await world.startMove(node);
    expect(await world.ended()).toMatchObject({ phase: 'Failed', message: expect.stringContaining(message) });
  });
});

it('a move of a missing claim fails, and an invalid name is refused', async () => {
  await expect(world.startMove('../n1')).rejects.toThrow('spec.nodeName');
  await world.startMove('n2', 'dta');
  expect((await world.ended()).message).toBe('PersistentVolumeClaim "dta" not found');
});

it('a task that nothing would recreate is not stopped', async () => {
  await world.run('db', ['data']);
  const { containers, volumes } = (await world.tasks())[0]!.spec;
  await world.client.create(Task, { metadata: { ...claimKey, name: 'bare' }, spec: { containers, volumes } });
  await world.until(async () => (await world.tasks()).every(isServing));
  await world.startMove('n2');
  expect((await world.ended()).message).toContain('no controller would recreate task bare');
  await world.expectSettledOn('n1');
});

describe('a disruption budget', () => {
  const budget = (maxUnavailable: number) =>
    world.client.create(PodDisruptionBudget, {
      metadata: { namespace: 'default', name: 'db' },
      spec: { maxUnavailable, selector: { matchLabels: { app: 'db' } } },
    });

  it('delays the stop while the tasks keep running', async () => {
    await world.run('db', ['data']);
    const { metadata } = await budget(0);
    await world.startMove('n2');
    await says('cannot be evicted');
    expect((await world.status()).phase).toBe('Copying');
    expect((await world.tasks()).map(isServing)).toEqual([true]);
    await world.client.delete(PodDisruptionBudget, metadata);
    await world.expectSettledOn('n2');
  });

  it('fails the move if it does not let all tasks of the claim stop together', async () => {
    await world.run('db', ['data'], { job: { replicas: 2 } });
    await budget(1);
    await world.startMove('n2');
    expect((await world.ended()).message).toContain('must stop together');
    await world.expectSettledOn('n1');
  });
});

describe.each(['Copying', 'Stopping'])('during %s, the workload stays on its volume if', (phase) => {
  beforeEach(async () => {
    await world.run('db', ['data']);
    world.isCopied = phase === 'Stopping';
    world.senderEnd = 'Running';
    await world.startMove('n2');
    await says(phase === 'Stopping' ? 'remaining changes' : 'copying');
  });

  it.each<[string, string, () => Promise<unknown>]>([
    [
      'the copy fails',
      'node n1 failed: No space left',
      async () => world.setTask(await dataTask('sender'), { phase: 'Failed', message: 'No space left' }),
    ],
    [
      'the receiver is deleted',
      'node n2 was deleted',
      async () => world.client.delete(Task, (await dataTask('receiver')).metadata),
    ],
    [
      'the target node is unreachable',
      'n2 is not ready',
      () => world.setNode('n2', { conditions: [{ type: 'Ready', status: 'Unknown' }] }),
    ],
    ['the target node is deleted', 'n2 is not ready', () => world.client.delete(Node, { name: 'n2' })],
    [
      'the new volume is deleted',
      'the new volume of PersistentVolumeClaim "data" was deleted',
      async () =>
        world.client.delete(PersistentVolume, (await world.volumes()).find(isReplacement)!.metadata),
    ],
    [
      'the volume is expanded',
      'was expanded',
      async () => {
        const name = (await world.claims())[0]?.spec.volumeName ?? '';
        await world.client.patch(
          PersistentVolume,
          { name },
          merge({ spec: { capacity: { storage: '2Gi' } } }),
        );
      },
    ],
  ])('%s', async (_what, message, happen) => {
    await happen();
    expect(await world.ended()).toMatchObject({
      conditions: expect.arrayContaining([
        expect.objectContaining({ type: 'Failed', message: expect.stringContaining(message) }),
      ]),
    });
    await world.expectSettledOn('n1');
  });

  it('the move is deleted', async () => {
    await world.client.delete(VolumeMove, moveKey);
    await world.expectSettledOn('n1');
  });
});

it.each<[string, string, (claim: PersistentVolumeClaim) => Promise<unknown>]>([
  [
    'the source node is unreachable',
    'the source node n1 is not ready',
    () => world.setNode('n1', { conditions: [{ type: 'Ready', status: 'Unknown' }] }),
  ],
  [
    'the hold is ended',
    'ended the hold',
    (claim) => world.controllersClient().transact([holdWrite(claim, null)]),
  ],
  [
    'the claim gets another volume',
    'got another volume',
    async (claim) => {
      const client = world.controllersClient();
      await client.create(
        PersistentVolume,
        replacementVolume(claim, { name: 'other', node: 'n1', directory: '/v' }),
      );
      await world.until(
        async () => (await client.get(PersistentVolume, { name: 'other' })).status.phase === 'Available',
      );
      const from = await client.get(PersistentVolume, { name: claim.spec.volumeName ?? '' });
      const to = await client.get(PersistentVolume, { name: 'other' });
      await switchClaims(client, [{ claim, from, to }], { holder: 'VolumeMove/move' });
    },
  ],
])('a move discards its copy if %s during the last pass', async (_what, message, happen) => {
  await world.run('db', ['data']);
  world.senderEnd = 'Running';
  await world.startMove('n2');
  await says('remaining changes');
  await happen((await world.claims())[0]!);
  expect(await world.ended()).toMatchObject({ phase: 'Failed', message: expect.stringContaining(message) });
  await world.until(async () => (await world.volumes()).map(nodeOfVolume).join() === 'n1');
});

it('a move waits for other operations on its claim, and a second move of that claim fails', async () => {
  await world.run('db', ['data']);
  const client = world.controllersClient();
  const setHolder = async (holder: string | null) =>
    client.transact([holdWrite((await world.claims())[0]!, holder)]);
  const mounts = {
    '/volume': { persistentVolume: { name: (await world.volumes())[0]!.metadata.name, readOnly: true } },
  };
  const backup = await client.create(
    Task,
    newDataTask({ name: 'backup', purpose: 'backup', node: 'n1', script: 'true', mounts }),
  );
  await world.startMove('n2');
  await says('waiting for another operation');
  await setHolder('VolumeRestore/undo');
  await client.delete(Task, backup.metadata);
  await says('waiting for VolumeRestore/undo');
  const second = { ...moveKey, name: 'second' };
  await world.client.create(VolumeMove, { metadata: second, spec: { claimName: 'data', nodeName: 'n3' } });
  const secondStatus = async () => (await world.client.get(VolumeMove, second)).status;
  await world.until(async () => (await secondStatus()).phase === 'Failed');
  expect((await secondStatus()).message).toContain('VolumeMove move is already moving');
  expect((await world.tasks()).map(isServing)).toEqual([true]);
  await setHolder(null);
  await world.expectSettledOn('n2');
});

it('a claim that is deleted during its move leaves no volume', async () => {
  await world.run('db', ['data']);
  world.isCopied = false;
  await world.startMove('n2');
  await says('copying');
  await world.client.delete(PersistentVolumeClaim, claimKey);
  expect((await world.ended()).message).toContain('is being deleted');
  await world.client.delete(Job, { ...claimKey, name: 'db' });
  await world.line.cluster.endTasks((await world.tasks())[0]!.metadata.name);
  await world.until(async () => (await world.volumes()).length === 0);
});

it('a move stops no task if its target node is cordoned during the copy', async () => {
  await world.run('db', ['data']);
  world.isCopied = false;
  await world.startMove('n2');
  await says('copying');
  await world.line.gantry('cordon n2');
  await world.until(async () => (await world.status()).conditions?.[0]?.status === 'False');
  world.isCopied = true;
  expect(await world.ended()).not.toHaveProperty('stopTime');
  await world.expectSettledOn('n1');
});

it('a move succeeds if the controller is killed after each of its writes', async () => {
  await world.run('db', ['data', 'wal']);
  await world.startMove('n2');
  let kills = 0;
  while (!['Succeeded', 'Failed'].includes((await world.status()).phase)) {
    let isDead = false;
    await world.restartControllers((client) =>
      interceptClient(client, {
        call: async ({ verb, writes, resource }, proceed) => {
          if (!writes || resource?.kind === 'Event') return proceed();
          if (isDead) throw new ApiError('ServiceUnavailable', 'killed');
          const result = await proceed();
          // The dry run of an eviction is a raw call, and is repeated after each restart.
          isDead ||= verb !== 'raw';
          return result;
        },
      }),
    );
    await world.until(async () => isDead);
    kills++;
  }
  expect((await world.status()).message).toContain('moved to node n2');
  expect(kills).toBeGreaterThan(10);
  await world.restartControllers();
  await world.expectSettledOn('n2');
});

it('the administrator of a namespace can watch its moves, but cannot create one or see those of others', async () => {
  await world.client.create(RoleBinding, {
    metadata: { namespace: 'default', name: 'ann' },
    subjects: [{ kind: 'User', name: 'ann' }],
    roleRef: { kind: 'ClusterRole', name: 'admin' },
  });
  await world.run('db', ['data']);
  const user = { name: 'ann', groups: ['system:authenticated'] };
  expect((await world.line.gantry('get volumemoves', { user })).code).toBe(0);
  expect((await world.line.gantry('get volumemoves -n kube-system', { user })).err).toContain('forbidden');
  expect((await world.line.gantry('volume move data', { user })).err).toContain('cannot create');
});
