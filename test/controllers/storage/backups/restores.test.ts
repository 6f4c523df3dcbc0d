// @module-tag ci
/** Restores in place and into new claims. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { unconfirmedBackup } from '../../../../api/kinds/backups/unconfirmed-backup.ts';
import {
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  Task,
  VolumeBackup,
  VolumeRestore,
} from '../../../../api/kinds/resources.ts';
import { holderOf } from '../../../../api/kinds/storage/claim-hold.ts';
import {
  dataMissingAnnotation,
  hasDataAnnotation,
  mountErrorAnnotation,
  nodeOfVolume,
} from '../../../../api/kinds/storage/volume-names.ts';
import { conditionOf } from '../../../../api/meta/conditions.ts';
import { FaultyClient } from '../../../../client/testing/faulty-client.ts';
import { BackupWorld, namespace, variableOf } from './world.ts';

let world: BackupWorld;
let backup: VolumeBackup;
let original: string | undefined;
beforeEach(async () => {
  world = await BackupWorld.start();
  backup = await world.createBackup('one');
  await world.resultOf('one');
  original = (await world.claim()).spec.volumeName;
});
afterEach(() => world.stop());

const metadata = { namespace, name: 'undo' };
const createRestore = (nodeName?: string) =>
  world.client.create(VolumeRestore, { metadata, spec: { claimName: 'data', backupName: 'one', nodeName } });
const reason = async () =>
  conditionOf((await world.client.get(VolumeRestore, metadata)).status.conditions, 'Complete')?.reason;
const tasks = async () => (await world.client.list(Task, { namespace })).items;

async function nodeOf(claim: string): Promise<string | undefined> {
  const { volumeName: name = '' } = (await world.claim(claim)).spec;
  return nodeOfVolume(await world.client.get(PersistentVolume, { name }));
}

/** Checks that no claim is held or left over, and returns the claim's volume. */
async function settledVolume(): Promise<string | undefined> {
  await world.pass();
  const { items } = await world.client.list(PersistentVolumeClaim, { namespace });
  expect(items.map((claim) => [claim.metadata.name, claim.status.phase, holderOf(claim)])).toEqual([
    ['data', 'Bound', undefined],
  ]);
  return items[0]?.spec.volumeName;
}

describe('a restore in place', () => {
  it('stops the task, and gives the claim a new volume on the same node', async () => {
    await world.addTask();
    expect(await world.gantry('volume restore data')).toMatchObject({ code: 0 });
    expect(await settledVolume()).not.toBe(original);
    expect([await nodeOf('data'), await tasks()]).toEqual(['n1', []]);
  });

  it('leaves the claim and its task alone if the copy fails', async () => {
    await world.addTask();
    world.faults.set('populate', 'RepositoryCorrupt: the stored data is damaged');
    const { code, err } = await world.gantry('volume restore data');
    expect(code).toBe(1);
    expect(err).toContain('(RepositoryCorrupt): the stored data is damaged; the claim is unchanged');
    expect(await settledVolume()).toBe(original);
    expect(await tasks()).toHaveLength(1);
  });

  it('waits for a task on an unreachable node, and is cancelled by its deletion', async () => {
    await world.addTask();
    await world.setTaskStatus((await tasks())[0]!, { phase: 'Unknown' });
    await createRestore();
    await world.until(async () => (await reason()) === 'NodeUnreachable');
    expect(holderOf(await world.claim())).toBe('VolumeRestore/undo');
    await world.client.delete(VolumeRestore, metadata);
    expect(await settledVolume()).toBe(original);
  });

  it('does not start without a completed backup, or for a claim that cannot take a new volume', async () => {
    world.faults.set('backup', 'TargetFull: the backup target is full');
    await world.createBackup('failed');
    await world.resultOf('failed');
    const { accessModes, resources } = (await world.claim()).spec;
    const dataSourceRef = { apiGroup: 'gantry.dev', kind: 'VolumeBackup', name: 'one' };
    for (const [name, spec] of Object.entries({
      static: { storageClassName: '' },
      filling: { dataSourceRef },
    }))
      await world.client.create(PersistentVolumeClaim, {
        metadata: { namespace, name },
        spec: { accessModes, resources, ...spec },
      });
    const cases = [
      ['data', 'absent', 'BackupNotFound'],
      ['data', 'failed', 'BackupNotFound'],
      ['absent', 'one', 'ClaimNotFound'],
      ['static', 'one', 'UnsupportedClass'],
      ['filling', 'one', 'ClaimNotBound'],
    ] as const;
    for (const [claimName, backupName, expected] of cases) {
      await world.client.create(VolumeRestore, { metadata, spec: { claimName, backupName } });
      expect(await world.until(reason)).toBe(expected);
      await world.client.delete(VolumeRestore, metadata);
    }
    expect((await world.claim()).spec.volumeName).toBe(original);
    expect(world.steps).not.toContain('populate');
  });

  it('waits for the confirmation of its backup, and for another operation that holds the claim', async () => {
    world.faults.set('backup-confirmation', 'TargetUnreachable: the disk is not mounted');
    const [stored] = await world.backups();
    await world.client.updateStatus(VolumeBackup, unconfirmedBackup(stored!, world.line.cluster.clock.now()));
    await world.setHolder('VolumeMove/other');
    await createRestore();
    const waitsIn = (phase: string) =>
      world.until(async () => {
        const { status } = await world.client.get(VolumeRestore, metadata);
        return status.phase === phase && conditionOf(status.conditions, 'Complete')?.reason === 'Waiting';
      });
    await waitsIn('Pending');
    world.faults.clear();
    await world.pass(30_000);
    await waitsIn('Switching');
    expect((await world.claim()).spec.volumeName).toBe(original);
    await world.setHolder(null);
    expect(await settledVolume()).not.toBe(original);
  });

  it.each<[string, string, (staging: PersistentVolumeClaim) => Promise<unknown>]>([
    [
      'the claim is deleted',
      'ClaimNotFound',
      () => world.client.delete(PersistentVolumeClaim, { namespace, name: 'data' }),
    ],
    [
      'the staging claim is deleted',
      'RestoreFailed',
      (staging) => world.client.delete(PersistentVolumeClaim, staging.metadata),
    ],
    [
      'the new volume loses its data',
      'RestoreFailed',
      ({ spec: { volumeName: name = '' } }) => {
        const body = {
          metadata: { annotations: { [hasDataAnnotation]: 'true', [dataMissingAnnotation]: 'true' } },
        };
        return world.client.patch(PersistentVolume, { name }, { type: 'merge', body });
      },
    ],
  ])('keeps the old volume if %s after the copy', async (_what, expected, happen) => {
    await world.addTask();
    await world.setTaskStatus((await tasks())[0]!, { phase: 'Unknown' });
    const { uid } = (await createRestore()).metadata;
    await world.until(async () => (await reason()) === 'NodeUnreachable');
    await happen(await world.claim(`restore-${uid}`));
    await world.until(async () => (await reason()) === expected);
    expect(await settledVolume()).toBe(original);
  });

  async function loseNode(name: string): Promise<void> {
    const body = { status: { conditions: [{ type: 'Ready', status: 'Unknown' }] } };
    await world.client.patch(Node, { name }, { type: 'merge', body }, { subresource: 'status' });
    await world.pass();
  }

  it('fails if its new node is lost during the copy, and delays neither pruning nor the next restore', async () => {
    await world.createBackup('two');
    world.faults.set('populate', 'hang');
    await createRestore('n2');
    await world.pass();
    await loseNode('n2');
    await world.setTaskStatus(world.started.find(({ metadata }) => /^populate/.test(metadata.name))!, {
      phase: 'Unknown',
    });
    await world.until(async () => (await reason()) === 'NodeUnreachable');
    expect(await settledVolume()).toBe(original);
    await world.client.delete(VolumeBackup, { namespace, name: 'two' });
    await world.until(async () => (await world.backups()).length === 1);
    world.faults.clear();
    expect(await world.gantry('volume restore data')).toMatchObject({ code: 0 });
  });

  it('keeps the old volume if its new node is lost after the copy', async () => {
    await world.addTask();
    const [task] = await tasks();
    await world.setTaskStatus(task!, { phase: 'Unknown' });
    await createRestore('n2');
    await world.until(async () => holderOf(await world.claim()));
    await loseNode('n2');
    await world.endTask(task!);
    expect(await settledVolume()).toBe(original);
    expect((await world.client.get(VolumeRestore, metadata)).status.phase).toBe('Failed');
  });

  it("keeps a task's claims together and replicas apart after their node is lost", async () => {
    for (const node of ['n3', 'n4']) await world.addNode(node);
    for (const [name, node] of Object.entries({ 'data-0': 'n2', 'data-1': 'n3', wal: 'n1' }))
      await world.addClaim(name, { node });
    await world.gantry('volume backup wal');
    await world.addTask(['data', 'wal'], { isBound: false });
    await world.client.delete(Node, { name: 'n1' });
    await world.pass();
    expect(await world.gantry('volume restore --lost')).toMatchObject({ code: 0 });
    expect([await nodeOf('data'), await nodeOf('wal')]).toEqual(['n4', 'n4']);
  });

  it('gets a volume that holds sparse files without their holes, which counts against the quota', async () => {
    await world.pass(60_000);
    world.sizes = { files: 2000 * 2 ** 20, restored: 2000 * 2 ** 20 };
    expect((await world.gantry('volume backup data')).out).toContain('a restore needs a volume of 2264Mi');
    await world.client.delete(Node, { name: 'n1' });
    await world.pass();
    expect(await world.gantry('volume restore --lost')).toMatchObject({ code: 0 });
    await settledVolume();
    const size = { storage: '2264Mi' };
    expect((await world.claim()).status).toMatchObject({ capacity: size, allocatedResources: size });
    expect(await world.gantry('volume restore data --as copy')).toMatchObject({ code: 0 });
    expect((await world.claim('copy')).spec.resources.requests).toEqual(size);
  });

  it('delays the pruning of its repository', async () => {
    await world.createBackup('two');
    await world.resultOf('two');
    world.faults.set('populate', 'hang');
    await createRestore();
    await world.pass();
    await world.client.delete(VolumeBackup, { namespace, name: 'two' });
    await world.pass();
    expect(world.steps).toEqual(['backup', 'backup', 'populate']);
  });

  const crashes = [1, 2, 3, 4, 5].flatMap((nth) =>
    (['crashBefore', 'crashAfter'] as const).map((fault) => ({ nth, fault })),
  );
  it.each(crashes)('completes despite a $fault write $nth', async (crash) => {
    await world.addTask();
    let faulty!: FaultyClient;
    await world.startControllers((client) => {
      faulty = new FaultyClient(client).inject({ ...crash, verb: 'transact' });
      return faulty.client;
    });
    await createRestore();
    await world.until(() => faulty.crashed);
    await world.startControllers();
    await world.until(async () => (await reason()) === 'Restored');
    expect(await settledVolume()).not.toBe(original);
  });
});

describe('the restore of a Lost claim', () => {
  async function reportFromNode(annotations: Record<string, string | null>): Promise<void> {
    const body = { metadata: { annotations } };
    await world.client.patch(PersistentVolume, { name: original! }, { type: 'merge', body });
    await world.pass();
  }
  const missing = { [hasDataAnnotation]: 'true', [dataMissingAnnotation]: 'true' };
  const former = () => world.client.get(PersistentVolume, { name: original! });

  it.each(['--lost', 'data'])('with %s keeps a volume that only failed to mount', async (words) => {
    await reportFromNode({ ...missing, [mountErrorAnnotation]: 'no free loop device' });
    expect(await world.gantry(`volume restore ${words}`)).toMatchObject({
      code: 0,
      err: expect.stringContaining(`${original} could not be mounted and may hold newer data`),
    });
    const present = await world.client.get(PersistentVolume, { name: (await settledVolume())! });
    expect(present.spec.persistentVolumeReclaimPolicy).toBe('Delete');
    const { metadata, spec, status } = await former();
    expect([metadata.deletionTimestamp, spec.persistentVolumeReclaimPolicy, status.phase]).toEqual([
      undefined,
      'Retain',
      'Released',
    ]);
  });

  it('removes a missing volume with the policy Retain, so that the agent spares a disk that returns', async () => {
    await reportFromNode(missing);
    expect((await world.gantry('volume restore --lost')).code).toBe(0);
    await world.pass();
    expect(await former()).toMatchObject({
      metadata: { deletionTimestamp: expect.any(String) },
      spec: { persistentVolumeReclaimPolicy: 'Retain' },
    });
  });

  it('fails if the data comes back during the copy', async () => {
    await reportFromNode(missing);
    world.faults.set('populate', 'hang');
    let comeback: Promise<unknown> | undefined;
    const onErr = (soFar: string): void => {
      const body = { metadata: { annotations: { [dataMissingAnnotation]: null } } };
      if (soFar.includes('creating a new volume') || world.steps.includes('populate'))
        comeback ??= world.client.patch(PersistentVolume, { name: original! }, { type: 'merge', body });
    };
    expect(await world.line.gantry('volume restore --lost -A', { onErr })).toMatchObject({
      code: 1,
      err: expect.stringContaining('(ClaimNotLost): the claim is no longer Lost'),
    });
    await comeback;
    expect(await settledVolume()).toBe(original);
  });
});

describe('gantry volume restore', () => {
  it('--at --as fills a new claim from the last backup before that time', async () => {
    await world.pass(120_000);
    await world.gantry('volume backup data');
    expect(await world.gantry('volume restore data --at 1m --as old --node n2')).toMatchObject({ code: 0 });
    expect(variableOf(world.started.at(-1), 'TAGS')).toBe(backup.metadata.uid);
    expect([await nodeOf('old'), (await world.claim()).spec.volumeName]).toEqual(['n2', original]);
  });

  it('creates a deleted claim again', async () => {
    await world.client.delete(PersistentVolumeClaim, { namespace, name: 'data' });
    await world.pass();
    expect(await world.gantry('volume restore data')).toMatchObject({ code: 0 });
    expect(await settledVolume()).not.toBe(original);
  });

  it.each([
    ['other', 'has no completed backup'],
    ['data --at 48h', 'the oldest is from'],
    ['data --size big', 'expected a size'],
    ['data --size 1Mi', 'cannot shrink'],
    ['other --backup one', 'is of claim "data"'],
    ['data --storage-class local', 'requires --as'],
    ['data --as copy --storage-class nfs', 'does not exist'],
    ['data --at soon', 'invalid time'],
    ['data --as data', 'already exists'],
    ['data --lost', 'either a claim or --lost'],
    ['data --node n9', 'does not exist or has no room'],
  ])('%s fails', async (words, message) => {
    expect((await world.gantry(`volume restore ${words}`)).err).toContain(message);
    expect(await settledVolume()).toBe(original);
  });
});
