// @module-tag ci
/** Targets and single backups: hooks, failures, deletion and restarts of the controllers. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { lastBackupAnnotation } from '../../../../api/kinds/backups/backup-names.ts';
import {
  BackupTarget,
  Namespace,
  Node,
  PersistentVolumeClaim,
  ResourceQuota,
  RoleBinding,
  Secret,
  VolumeBackup,
} from '../../../../api/kinds/resources.ts';
import { conditionOf } from '../../../../api/meta/conditions.ts';
import { FaultyClient } from '../../../../client/testing/faulty-client.ts';
import { expireSeries, seriesLabel } from '../../../../operations/volumes/back-up.ts';
import { BackupWorld, hooks, namespace, variableOf } from './world.ts';

let world: BackupWorld;
beforeEach(async () => {
  world = await BackupWorld.start();
});
afterEach(() => world.stop());

const remove = (name: string) => world.client.delete(VolumeBackup, { namespace, name });
const names = async (): Promise<string[]> => (await world.backups()).map(({ metadata }) => metadata.name);

describe('a target', () => {
  it('is marked by one node, and a second node must find that mark', () => {
    const checks = world.started.map((task) => [task.spec.nodeName, variableOf(task, 'TARGET_ID') ?? '']);
    expect(checks).toEqual([
      ['n1', ''],
      ['n2', 'marker-id'],
    ]);
  });

  it('fails backups while its check fails, and is checked again by the same command', async () => {
    world.faults.set('backup-target', 'ResticNotFound: restic is not installed on node n1');
    const refused = await world.gantry('volume backup-target /mnt/backups');
    expect(refused).toMatchObject({ code: 1, out: '', err: expect.stringContaining('(ResticNotFound)') });
    expect((await world.gantry('volume backup data')).err).toContain('is not ready: restic is not installed');
    world.faults.clear();
    expect((await world.gantry('volume backup-target /mnt/backups')).code).toBe(0);
  });

  it('is checked again at once if a stop of the cluster interrupted the check', async () => {
    world.faults.set('backup-target', 'interrupted');
    expect((await world.gantry('volume backup-target /mnt/backups')).code).toBe(0);
    expect(world.started.slice(2).map(({ spec }) => spec.nodeName)).toEqual(['n1', 'n1', 'n2']);
  });

  it('keeps its mark, and is not ready, if the result of a check is lost', async () => {
    world.faults.set('backup-target', 'silent');
    expect(await world.gantry('volume backup-target /mnt/backups')).toMatchObject({
      code: 1,
      err: expect.stringContaining('reported no result'),
    });
    expect((await world.client.get(BackupTarget, { name: 'default' })).status.repositoryId).toBe('marker-id');
  });

  it('shows a generated password once, and only after that password has opened it', async () => {
    const add = () => world.gantry('volume backup-target /mnt/more --target more');
    world.faults.set(
      'backup-target',
      "WrongPassword: the password in the target's Secret does not open the target",
    );
    expect(await add()).toMatchObject({ code: 1, out: '', err: expect.stringContaining('--password-file') });
    world.faults.clear();
    const { out } = await add();
    const { data } = await world.client.get(Secret, { namespace: 'kube-system', name: 'backup-target-more' });
    expect(out).toContain(`  ${atob(data?.['password'] ?? '')}\n`);
    expect((await add()).out).not.toContain('password');
  });

  it('gives data tasks its session token and its proxy, and forgets the token with its keys', async () => {
    const add = 'volume backup-target https://s3.example/bucket --target b';
    const mounted = async () => {
      const name = world.started.at(-1)?.spec.volumes?.[0]?.secret?.secretName ?? '';
      return Object.keys((await world.client.get(Secret, { namespace: 'kube-system', name })).data ?? {});
    };
    const env = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'key' };
    await world.line.gantry(`${add} --proxy http://proxy.example:3128`, {
      env: { ...env, AWS_SESSION_TOKEN: 'token' },
    });
    expect(await mounted()).toEqual(expect.arrayContaining(['sessionToken', 'httpsProxy', 'httpProxy']));
    await world.line.gantry(add, { env });
    expect(await mounted()).toContain('httpsProxy');
    expect(await mounted()).not.toContain('sessionToken');
  });

  it("needs no keys with an instance role, which tasks get through their node's network", async () => {
    const { code } = await world.gantry(
      'volume backup-target https://s3.example/bucket --target b --instance-role',
    );
    expect([code, world.started.at(-1)?.spec.hostNetwork]).toEqual([0, true]);
  });

  it.each([
    ['--list --import', 'either --list or --import'],
    ['--import --from ../shop', 'expected NAMESPACE.UID'],
    ['/mnt/backups --proxy http://proxy.example', 'only to an S3 target'],
    ['https://s3.example/bucket --target b --proxy socks5://proxy.example', '--proxy'],
    ['backups', 'expected the absolute path'],
    ['/mnt/other', 'is at /mnt/backups'],
    ['/mnt/../etc --target b', 'spec.directory.path'],
    ['https://key:secret@s3.example/bucket --target b', 'spec.s3.url'],
    ['https://s3.example/bucket --target b', 'AWS_ACCESS_KEY_ID'],
    ['/mnt/backups --password-file package.json', 'cannot be changed'],
  ])('is not set to %s', async (words, message) => {
    expect((await world.gantry(`volume backup-target ${words}`)).err).toContain(message);
  });
});

describe('a backup', () => {
  it('reports its size, and is noted on its claim until it is deleted with its data', async () => {
    const { out } = await world.gantry('volume backup pvc/data');
    expect(out).toContain('completed: 3Mi of files, 1Mi added, 5% of the stored data verified');
    await world.pass();
    const [{ metadata, status }] = (await world.backups()) as [VolumeBackup];
    expect((await world.claim()).metadata.annotations?.[lastBackupAnnotation]).toBe(status.startTime);
    await remove(metadata.name);
    await world.pass();
    expect(variableOf(world.started.at(-1), 'TAGS')).toBe(metadata.uid);
    expect([world.steps, await names()]).toEqual([['backup', 'backup-deletion'], []]);
    expect((await world.claim()).metadata.annotations).not.toHaveProperty([lastBackupAnnotation]);
  });

  it("fails once its namespace's backups have used up their quota, until one is deleted", async () => {
    const resource = 'gantry.dev/backup-storage';
    const metadata = { namespace, name: 'storage' };
    await world.client.create(ResourceQuota, { metadata, spec: { hard: { [resource]: '2Mi' } } });
    const used = async () => {
      await world.pass(1000);
      return (await world.client.get(ResourceQuota, metadata)).status?.used?.[resource];
    };
    const backUp = (name: string) => world.createBackup(name).then(() => world.resultOf(name));
    for (const name of ['one', 'two']) await backUp(name);
    expect(await backUp('three')).toMatchObject({ reason: 'QuotaExceeded' });
    expect(await used()).toBe('2Mi');
    await remove('two');
    await world.pass();
    expect(await used()).toBe('1Mi');
    expect(await backUp('four')).toMatchObject({ reason: 'Verified' });
  });

  it('that fails counts against the quota, and only an administrator can delete it without its data', async () => {
    const hard = { 'gantry.dev/backup-storage': '2Mi' };
    await world.client.create(ResourceQuota, { metadata: { namespace, name: 'storage' }, spec: { hard } });
    world.faults.set('backup', `BackupFailed: a file is unreadable  [repositoryBytes=${2 ** 21}]`);
    const { metadata } = await world.createBackup('one');
    expect(await world.resultOf('one')).toMatchObject({ message: 'a file is unreadable' });
    await world.createBackup('two');
    expect(await world.resultOf('two')).toMatchObject({ reason: 'QuotaExceeded' });
    world.faults.set('backup-deletion', 'hang');
    await remove('one');
    await world.client.create(RoleBinding, {
      metadata: { namespace, name: 'editor' },
      subjects: [{ kind: 'User', name: 'editor' }],
      roleRef: { kind: 'ClusterRole', name: 'admin' },
    });
    const editor = world.line.cluster.clientAs({ name: 'editor', groups: ['system:authenticated'] });
    const removal = { type: 'merge' as const, body: { metadata: { finalizers: null } } };
    await expect(editor.patch(VolumeBackup, metadata, removal)).rejects.toThrow(
      /metadata.finalizers: .*leave the backup's data/,
    );
    await world.client.patch(VolumeBackup, metadata, removal);
    expect(await names()).toEqual(['two']);
  });

  it.each([
    [{ claimName: 'other' }, 'ClaimNotFound'],
    [{ targetName: 'other' }, 'TargetNotFound'],
  ])('of %j fails with %s', async (spec, reason) => {
    await world.createBackup('one', spec);
    expect(await world.resultOf('one')).toMatchObject({ status: 'False', reason });
  });

  it('fails if the result of its data task is lost', async () => {
    world.faults.set('backup', 'silent');
    await world.createBackup('one');
    expect(await world.resultOf('one')).toMatchObject({ status: 'False', reason: 'BackupFailed' });
  });

  it('fails if its claim is deleted while restic runs, because it may lack files', async () => {
    world.faults.set('backup', 'hang');
    await world.createBackup('one');
    await world.pass();
    await world.client.delete(PersistentVolumeClaim, { namespace, name: 'data' });
    await world.pass();
    world.faults.clear();
    // A change of the task makes the simulated agent look at it again.
    await world.setTaskStatus(world.started.at(-1)!, { message: 'continuing' });
    expect(await world.resultOf('one')).toMatchObject({ status: 'False', reason: 'VolumeChanged' });
  });

  it('waits while its claim is held, and fails if the claim is Lost', async () => {
    await world.setHolder('VolumeMove/other');
    await world.createBackup('one');
    await world.client.delete(Node, { name: 'n1' });
    await world.pass();
    expect((await world.backups())[0]?.status.phase).toBe('Pending');
    await world.setHolder(null);
    expect([(await world.resultOf('one'))?.reason, world.steps]).toEqual(['ClaimLost', []]);
  });

  it('waits while the task of an earlier one may still run on an unreachable node', async () => {
    world.faults.set('backup', 'hang');
    await world.createBackup('one');
    await world.pass();
    const task = world.started.at(-1)!;
    await world.setTaskStatus(task, { phase: 'Unknown' });
    expect(await world.resultOf('one')).toMatchObject({ reason: 'NodeUnreachable' });
    world.faults.clear();
    await world.createBackup('two');
    await world.pass(60_000);
    expect(world.steps).toEqual(['backup']);
    await world.endTask(task);
    expect(await world.resultOf('two')).toMatchObject({ status: 'True' });
  });

  it('whose data cannot be deleted says why, is retried, and does not block other backups', async () => {
    await world.createBackup('one');
    await world.resultOf('one');
    world.faults.set('backup-deletion', 'TargetFull: the backup target is full');
    await remove('one');
    await world.createBackup('two');
    expect(await world.resultOf('two')).toMatchObject({ status: 'True' });
    const [one] = await world.backups();
    expect(conditionOf(one?.status.conditions, 'DataDeleted')).toMatchObject({ reason: 'TargetFull' });
    world.faults.clear();
    await world.pass(400_000);
    expect(await names()).toEqual(['two']);
  });

  it('keeps its data when its target is deleted', async () => {
    const { spec } = await world.createBackup('one');
    await world.resultOf('one');
    await world.client.delete(BackupTarget, { name: spec.targetName });
    await world.pass();
    await remove('one');
    await world.pass();
    expect([world.steps, await names()]).toEqual([['backup'], []]);
  });

  it('keeps its data when its namespace is deleted', async () => {
    await world.createBackup('one');
    await world.resultOf('one');
    await world.client.delete(Namespace, { name: namespace });
    await remove('one');
    await world.pass();
    expect([world.steps, await names()]).toEqual([['backup'], []]);
  });
});

describe('the hooks of a backup', () => {
  beforeEach(() => world.addTask());

  it('end as soon as the point-in-time view exists', async () => {
    world.faults.set('backup', 'hang');
    await world.createBackup('one', { hooks });
    await world.pass();
    expect(world.steps.filter((step) => step !== 'backup')).toEqual(['freeze', 'thaw']);
  });

  it.each([
    ['freeze', '3', 'the before hook in task db exited with code 3'],
    ['freeze', 'hang', 'the before hook in task db did not finish within 5 s'],
    ['backup', 'TargetFull: the backup target is full', 'the backup target is full'],
    ['thaw', '1', 'the after hook in task db exited with code 1'],
  ])('include the after hook if %s fails with %j', async (step, fault, message) => {
    world.faults.set(step, fault);
    await world.createBackup('one', { hooks: { ...hooks, timeoutSeconds: 5 } });
    expect(await world.resultOf('one')).toMatchObject({ status: 'False', message });
    expect(world.steps.includes('backup')).toBe(step !== 'freeze');
    expect(world.steps).toContain('thaw');
  });

  it('run once if the node has no room for the data task', async () => {
    const body = { status: { allocatable: { pods: '1' } } };
    await world.client.patch(Node, { name: 'n1' }, { type: 'merge', body }, { subresource: 'status' });
    await world.createBackup('one', { hooks });
    expect(await world.resultOf('one')).toMatchObject({ reason: 'TaskNotStarted' });
    expect(world.steps).toEqual(['freeze', 'thaw']);
  });

  it('include the after hook if the backup is deleted during the before hook', async () => {
    world.faults.set('freeze', 'hang');
    await world.createBackup('one', { hooks });
    await world.until(() => world.steps.length > 0);
    await remove('one');
    await world.startControllers();
    await world.pass();
    expect([world.steps, await names()]).toEqual([['freeze', 'thaw'], []]);
  });

  const crashes = [1, 2, 3, 4].flatMap((nth) =>
    (['crashBefore', 'crashAfter'] as const).map((fault) => ({ nth, fault })),
  );
  it.each(crashes)('enclose one data task despite a $fault write $nth', async (crash) => {
    let faulty!: FaultyClient;
    await world.startControllers((client) => {
      faulty = new FaultyClient(client).inject({ ...crash, verb: 'transact' });
      return faulty.client;
    });
    await world.createBackup('one', { hooks });
    await world.until(() => faulty.crashed);
    await world.startControllers();
    expect(await world.resultOf('one')).toMatchObject({ status: 'True' });
    expect(world.steps.join(' ')).toMatch(/^(freeze )+backup( thaw)+$/);
  });
});

describe('gantry backup --volumes', () => {
  function scratch(): string {
    const directory = mkdtempSync(join(tmpdir(), 'gantry-backup-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    return directory;
  }

  it('keeps as many backups of each claim as files', async () => {
    const directory = scratch();
    await world.createBackup('manual');
    for (let day = 0; day < 3; day++) {
      expect(await world.gantry('backup --volumes --keep 2', directory)).toMatchObject({ code: 0 });
      await world.pass(60_000);
    }
    expect(await names()).toEqual([expect.any(String), expect.any(String), 'manual']);
  });

  it('keeps the backups of a deleted claim, the last failed backup and a running one', async () => {
    const labels = { [seriesLabel]: 'daily' };
    const backUp = async (...names: string[]): Promise<void> => {
      for (const name of names) {
        await world.client.create(VolumeBackup, {
          metadata: { namespace, name, labels },
          spec: { claimName: 'data' },
        });
        await world.pass();
        await world.pass(2000);
      }
    };
    await backUp('former-1', 'former-2');
    await world.client.delete(PersistentVolumeClaim, { namespace, name: 'data' });
    await world.pass();
    await expireSeries(world.client, 'daily', 1);
    await world.addClaim('data');
    await backUp('good-1', 'good-2');
    world.faults.set('backup', 'TargetFull: the backup target is full');
    await backUp('failed-1', 'failed-2');
    world.faults.set('backup', 'hang');
    await backUp('running');
    await expireSeries(world.client, 'daily', 1);
    const kept = (await world.backups()).filter(({ metadata }) => !metadata.deletionTimestamp);
    expect(kept.map(({ metadata }) => metadata.name)).toEqual([
      'failed-2',
      'former-1',
      'former-2',
      'good-2',
      'running',
    ]);
  });

  it('writes the file but fails if a claim is not backed up, and a restore keeps newer backups', async () => {
    const file = join(scratch(), 'today.backup');
    world.faults.set('backup', 'TargetFull: the backup target is full');
    const failed = await world.gantry('backup --volumes', file);
    expect(failed).toMatchObject({ code: 1, err: expect.stringMatching(/shop\/data: .*TargetFull/) });
    world.faults.clear();
    await world.createBackup('newer');
    await world.resultOf('newer');
    expect((await world.gantry('restore', file)).out).not.toContain('newer');
  });
});
