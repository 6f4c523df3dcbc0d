// @module-tag ci
/** The comparison of VolumeBackups with their target: confirmations after a restore, and imports. */
import { randomUUID } from 'node:crypto';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { lastBackupAnnotation } from '../../../../api/kinds/backups/backup-names.ts';
import { unconfirmedBackup } from '../../../../api/kinds/backups/unconfirmed-backup.ts';
import {
  Namespace,
  PersistentVolumeClaim,
  RoleBinding,
  Secret,
  Task,
  VolumeBackup,
  VolumeBackupSchedule,
} from '../../../../api/kinds/resources.ts';
import { FaultyClient } from '../../../../client/testing/faulty-client.ts';
import { failedTag } from '../../../../controllers/storage/backups/snapshot-tags.ts';
import { BackupWorld, type Snapshot, variableOf } from './world.ts';

let world: BackupWorld;
let repository: string;
beforeEach(async () => {
  world = await BackupWorld.start();
  for (const name of ['one', 'two']) {
    await world.createBackup(name);
    await world.pass(60_000);
  }
  await world.resultOf('two');
  [repository = ''] = world.repositories.keys();
});
afterEach(() => world.stop());

const phases = async () => (await world.backups()).map(({ status }) => status.phase);
const pruneNewest = (): Snapshot => world.repositories.get(repository)!.pop()!;
const firstFormat = (...tags: string[]): Snapshot => ({
  time: '2020-01-02T03:04:05.678+01:00',
  hostname: 'gantry',
  tags: [randomUUID(), ...tags],
});

describe('a backup that a restore has brought back', () => {
  async function markAll(): Promise<void> {
    for (const backup of await world.backups())
      await world.client.updateStatus(
        VolumeBackup,
        unconfirmedBackup(backup, world.line.cluster.clock.now()),
      );
  }
  const lastBackup = async () => (await world.claim()).metadata.annotations?.[lastBackupAnnotation];

  it('is Missing if it was pruned, and then is neither the last backup nor restored', async () => {
    pruneNewest();
    await markAll();
    expect(await world.gantry('volume restore data')).toMatchObject({
      code: 0,
      err: expect.stringContaining('restoring backup one'),
    });
    expect(await phases()).toEqual(['Completed', 'Missing']);
    const [one] = await world.backups();
    expect([await lastBackup(), one?.status.verifiedPercent]).toEqual([one?.status.startTime, undefined]);
  });

  it.each([
    [
      'its target cannot be read',
      'TargetUnreachable: node n1 cannot access the backup target',
      'node n1 cannot',
    ],
    ['the result of its data task is lost', 'silent', 'the data task on node n. reported no result'],
  ])('stays Unknown, with the cause, while %s', async (_what, fault, cause) => {
    world.faults.set('backup-confirmation', fault);
    await markAll();
    expect((await world.gantry('volume restore data')).err).toMatch(
      new RegExp(`backup two is Unknown: ${cause}`),
    );
    expect([await phases(), await lastBackup()]).toEqual([['Unknown', 'Unknown'], undefined]);
    world.faults.clear();
    await world.pass(30_000);
    await world.until(async () => (await phases()).every((phase) => phase === 'Completed'));
  });

  it.each([1, 2])('is confirmed although the controllers crash after write %i', async (nth) => {
    let faulty!: FaultyClient;
    await world.startControllers((client) => {
      faulty = new FaultyClient(client).inject({ verb: 'transact', nth, fault: 'crashAfter' });
      return faulty.client;
    });
    await markAll();
    await world.until(() => faulty.crashed);
    await world.startControllers();
    await world.until(async () => (await phases()).every((phase) => phase === 'Completed'));
    expect((await world.client.list(Task, { namespace: 'kube-system' })).items).toEqual([]);
  });
});

describe('a backup that has left its repository', () => {
  it('is found Missing by the next backup, and is Completed again after an import finds it', async () => {
    const snapshot = pruneNewest();
    await world.createBackup('up');
    await world.resultOf('up');
    expect(await phases()).toEqual(['Completed', 'Missing', 'Completed']);
    world.repositories.get(repository)!.push(snapshot);
    expect((await world.gantry('volume backup-target --import')).out).toContain(
      '0 imported, 3 already known',
    );
    expect(await phases()).toEqual(Array(3).fill('Completed'));
  });

  it('is found Missing by a restore', async () => {
    world.faults.set('populate', 'BackupNotFound: the target no longer holds the backup');
    expect((await world.gantry('volume restore data --as copy')).code).toBe(1);
    await world.pass();
    expect(await phases()).toEqual(['Completed', 'Missing']);
  });
});

describe('an import', () => {
  const user = { name: 'tenant', groups: ['system:authenticated'] };
  const directory = `gone.${randomUUID()}`;
  const importAll = () => world.line.gantry('volume backup-target --import -A');
  const backupsOfGone = async () => (await world.client.list(VolumeBackup, { namespace: 'gone' })).items;
  beforeEach(
    () => void world.repositories.set(`${directory}/data`, world.repositories.get(repository)!.slice()),
  );

  async function giveToTenant(): Promise<void> {
    await world.client.create(Namespace, { metadata: { name: 'gone' } });
    await world.client.create(RoleBinding, {
      metadata: { namespace: 'gone', name: 'owner' },
      subjects: [{ kind: 'User', name: user.name }],
      roleRef: { kind: 'ClusterRole', name: 'cluster-admin' },
    });
  }

  it('creates the namespace and its backups once, and a restore creates the claim as it was', async () => {
    const { out } = await world.line.gantry('volume backup-target --list -n gone');
    expect(out).toMatch(/^DIRECTORY +CLAIM +TIME +SIZE +NAME\ngone\.\S+ +data +\S+ +3Mi +one\ngone.* two\n$/);
    expect(await importAll()).toMatchObject({
      code: 0,
      out: expect.stringContaining('2 imported, 2 already'),
    });
    expect((await importAll()).out).toContain('0 imported, 4 already known');
    expect((await world.line.gantry('volume restore data -n gone')).code).toBe(0);
    const { spec } = await world.client.get(PersistentVolumeClaim, { namespace: 'gone', name: 'data' });
    const { resources, storageClassName } = (await world.claim()).spec;
    expect(spec).toMatchObject({ resources, storageClassName, dataSourceRef: { name: 'two' } });
    expect(variableOf(world.started.at(-1), 'RESTIC_REPOSITORY')).toBe(`/work/target/${directory}/data`);
  });

  it('measures the backups of the first format, and leaves out failed and foreign snapshots', async () => {
    const foreign = { ...firstFormat(), hostname: 'laptop' };
    world.repositories.set(`${directory}/data`, [firstFormat(), firstFormat(failedTag), foreign]);
    await importAll();
    expect((await backupsOfGone()).map(({ status }) => status)).toMatchObject([
      { phase: 'Completed', startTime: '2020-01-02T02:04:05Z', sizeBytes: 3 << 20 },
    ]);
  });

  it('never leads to the deletion of data, whether by retention or by hand', async () => {
    await importAll();
    await world.addClaim('data', { within: 'gone' });
    const metadata = { namespace: 'gone', name: 'often' };
    const body = { metadata: { labels: { 'gantry.dev/backup-schedule': metadata.name } } };
    await world.client.patch(VolumeBackup, { ...metadata, name: 'one' }, { type: 'merge', body });
    await world.client.create(VolumeBackupSchedule, {
      metadata,
      spec: { schedule: '@every 2m', retention: { last: 1 } },
    });
    for (let period = 0; period < 3; period++) await world.pass(120_000);
    await world.client.delete(VolumeBackup, { ...metadata, name: 'two' });
    await world.pass();
    expect((await backupsOfGone()).map((one) => one.metadata.name)).toEqual([expect.any(String), 'one']);
    expect(world.repositories.get(`${directory}/data`)).toHaveLength(2);
  });

  it('gives the new owner of a namespace nothing, unless an administrator names that namespace', async () => {
    await giveToTenant();
    const source = {
      directory,
      tag: world.repositories.get(repository)![0]!.tags[0]!,
      startTime: '2020-01-01T00:00:00Z',
    };
    const draft = { metadata: { namespace: 'gone', name: 'mine' }, spec: { claimName: 'data', source } };
    await expect(world.line.cluster.clientAs(user).create(VolumeBackup, draft)).rejects.toThrow(
      'spec.source',
    );
    expect((await world.line.gantry('volume backup-target --import -n gone', { user })).code).toBe(1);
    expect(await importAll()).toMatchObject({ code: 1, err: expect.stringContaining(`--from ${directory}`) });
    expect(await backupsOfGone()).toEqual([]);
    expect((await world.line.gantry('volume backup-target --import -n gone')).code).toBe(0);
    expect((await world.line.gantry('volume restore data -n gone', { user })).code).toBe(0);
  });

  it('needs --from if several earlier namespaces had the name', async () => {
    world.repositories.set(`gone.${randomUUID()}/data`, [firstFormat()]);
    expect((await world.line.gantry('volume backup-target --import -n gone')).err).toContain(
      'several earlier',
    );
    expect((await world.line.gantry(`volume backup-target --import --from ${directory}`)).code).toBe(0);
    expect(await backupsOfGone()).toHaveLength(2);
  });

  it('fails if it finds nothing', async () => {
    const result = await world.line.gantry('volume backup-target --import -n other');
    expect(result).toMatchObject({
      code: 1,
      err: expect.stringContaining('holds no backups of namespace other'),
    });
  });
});

it('a wrong password is reported with the file that holds it', async () => {
  world.faults.set('backup-target', 'WrongPassword: the password does not open the target');
  const add = 'volume backup-target /mnt/old --target old --password-file package.json';
  expect(await world.gantry(add)).toMatchObject({
    code: 1,
    err: expect.stringContaining('the password in package.json does not open /mnt/old'),
  });
});

it('an import says how to give a target its password again, as after a restore without Secrets', async () => {
  await world.client.delete(Secret, { namespace: 'kube-system', name: 'backup-target-default' });
  await world.pass(5000);
  expect(await world.line.gantry('volume backup-target --import -A')).toMatchObject({
    code: 1,
    err: expect.stringMatching(/Secret kube-system\/backup-target-default not found.*--password-file/),
  });
});
