// @module-tag release
/** Backups and restores with real restic and MinIO, under failures. Takes several minutes. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Namespace, Node, PersistentVolumeClaim, Task, VolumeBackup } from '../../../api/kinds/resources.ts';
import { directoryMarker, directoryProvisioner } from '../../../api/kinds/storage/directory-volume.ts';
import { signal } from '../../../cluster/host/process-identity.ts';
import { eventually } from '../../kit/eventually.ts';
import { freePorts } from '../../kit/free-port.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { privateCa } from '../../kit/private-ca.ts';
import { powerOffNode } from '../power-off.ts';
import { claimOf } from '../volume-manifests.ts';
import { claim, DatabaseCluster } from './database-cluster.ts';

const needsTools = needs(program('restic'), program('minio'));

function startCluster(name: string): DatabaseCluster {
  const cluster = new DatabaseCluster(name);
  beforeAll(async () => {
    await cluster.start('--nodes', '2');
    await Promise.all([cluster.succeed('volume', 'backup-target', cluster.target), cluster.startDatabase()]);
    await cluster.inVolume('head -c 30000000 /dev/urandom > table; echo first > state');
  });
  afterAll(() => cluster.remove());
  return cluster;
}

async function failureOf(cluster: DatabaseCluster, ...args: string[]): Promise<string> {
  const { exitCode, stderr } = await cluster.gantry(args);
  expect(exitCode).toBe(1);
  return stderr;
}

/** Starts MinIO for the current test, and adds it as the target `s3`. Returns the directory of its objects. */
async function addS3Target(cluster: DatabaseCluster): Promise<{ minio: ChildProcess; directory: string }> {
  const host = cluster.record.bridge!.address;
  const address = `${host}:${(await freePorts(1))[0]}`;
  const { ca, tls } = await privateCa([host]);
  const [certificates, directory] = [join(cluster.outside, 'certificates'), join(cluster.outside, 'minio')];
  mkdirSync(certificates);
  for (const [name, text] of Object.entries({ 'public.crt': tls.cert, 'private.key': tls.key, 'ca.crt': ca }))
    writeFileSync(join(certificates, name), text);
  const [user, password] = ['gantry', 'for-a-test'];
  const settings = {
    MINIO_ROOT_USER: user,
    MINIO_ROOT_PASSWORD: password,
    MINIO_BROWSER: 'off',
    MINIO_UPDATE: 'off',
  };
  const flags = ['--address', address, '--certs-dir', certificates, '--quiet'];
  const minio = spawn('minio', ['server', directory, ...flags], {
    env: { ...process.env, ...settings },
    stdio: 'ignore',
  });
  onTestFinished(() => void minio.kill('SIGKILL'));
  const env = { ...cluster.environment, AWS_ACCESS_KEY_ID: user, AWS_SECRET_ACCESS_KEY: password };
  const place = [`https://${address}/backups/prod`, '--ca-file', join(certificates, 'ca.crt')];
  const add = ['volume', 'backup-target', ...place, '--target', 's3'];
  await eventually('the target is ready', async () => (await cluster.gantry(add, { env })).exitCode === 0);
  return { minio, directory };
}

describe('a damaged directory target', needsTools, () => {
  const cluster = startCluster('backup-damage');
  const repository = (): string =>
    join(
      cluster.target,
      readdirSync(cluster.target).find((name) => name.startsWith('default.')) ?? '',
      claim,
    );

  it('recovers from a killed restic, agent and controllers, and deletes data with its backup', async () => {
    const killed = failureOf(cluster, 'volume', 'backup', claim);
    await eventually('restic holds a lock', () => readdirSync(join(repository(), 'locks')).length > 0);
    const [task] = (
      await cluster.client.list(Task, { namespace: 'kube-system', labelSelector: 'gantry.dev/data-task' })
    ).items;
    await cluster.client.delete(Task, task!.metadata, { gracePeriodSeconds: 1 });
    expect(await killed).toContain('TaskDeleted');
    const second = cluster.succeed('volume', 'backup', claim);
    await eventually('it runs', async () =>
      (await cluster.client.list(VolumeBackup)).items.some(({ status }) => status.phase === 'Running'),
    );
    for (const part of ['controllers', `node-${await cluster.untilDatabaseRuns()}`])
      signal(cluster.parts.parts[part]!, 'SIGKILL');
    await second;
    await cluster.succeed('delete', 'volumebackups', '--all');
    expect(readdirSync(join(repository(), 'snapshots'))).toEqual([]);
    expect(execFileSync('find', [join(repository(), 'data'), '-type', 'f']).toString()).toBe('');
  });

  it('is not written to with a wrong password, or when its disk is not mounted', async () => {
    const password = join(cluster.outside, 'wrong');
    writeFileSync(password, 'wrong');
    const other = [
      'volume',
      'backup-target',
      cluster.target,
      '--target',
      'other',
      '--password-file',
      password,
    ];
    expect(await failureOf(cluster, ...other)).toContain('WrongPassword');
    expect(await failureOf(cluster, 'volume', 'backup', claim, '--target', 'other')).toContain(
      'WrongPassword',
    );
    renameSync(cluster.target, `${cluster.target}.away`);
    mkdirSync(cluster.target);
    expect(await failureOf(cluster, 'volume', 'backup', claim)).toContain('TargetUnreachable');
    expect(readdirSync(cluster.target)).toEqual([]);
    renameSync(`${cluster.target}.away`, cluster.target);
  });

  it('fails a backup and a restore when it is corrupt, and the claim keeps its data', async () => {
    await cluster.succeed('volume', 'backup', claim);
    const files = readdirSync(join(repository(), 'data'), { recursive: true, encoding: 'utf8' });
    for (const file of files.map((name) => join(repository(), 'data', name)))
      if (statSync(file).size > 1e6) writeFileSync(file, readFileSync(file).fill(0, 1000, 2000));
    await cluster.inVolume('echo second > state');
    expect(await failureOf(cluster, 'volume', 'restore', claim)).toContain('RepositoryCorrupt');
    expect(await cluster.inVolume('cat state')).toBe('second');
    await cluster.apply({
      apiVersion: 'gantry.dev/v1',
      kind: 'VolumeBackupSchedule',
      metadata: { name: 'db' },
      spec: { schedule: '@daily', suspend: true, verifyPercent: 100 },
    });
    expect(await failureOf(cluster, 'volume', 'backup', claim)).toContain('RepositoryCorrupt');
    const listed = (await cluster.succeed('volume', 'backup-target', '--list')).stdout;
    expect(listed.split('\n').filter((line) => line.includes(claim))).toHaveLength(1);
    await eventually('no staging claim is left', async () => {
      return (await cluster.client.list(PersistentVolumeClaim)).items.length === 1;
    });
  });
});

describe('an unusable target', needsTools, () => {
  const cluster = startCluster('backup-targets');
  const addTarget = (name: string, place: string): string[] => [
    'volume',
    'backup-target',
    place,
    '--target',
    name,
  ];

  it('is reported if the nodes do not share the directory, or it does not exist', async () => {
    // Each node of a local cluster has its own /var/log.
    expect(await failureOf(cluster, ...addTarget('private', '/var/log/pods'))).toContain(
      'shared by all nodes',
    );
    const missing = join(cluster.outside, 'missing');
    expect(await failureOf(cluster, ...addTarget('missing', missing))).toContain('does not exist');
  });

  it('is reported if it is full', async () => {
    const small = join(cluster.outside, 'small');
    mkdirSync(small);
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=8m', 'small', small]);
    onTestFinished(() => void execFileSync('umount', ['--lazy', small]));
    await cluster.succeed(...addTarget('small', small));
    expect(await failureOf(cluster, 'volume', 'backup', claim, '--target', 'small')).toContain('TargetFull');
  });

  it('is reported if S3 stops, after a backup and a restore over TLS', async () => {
    const { minio } = await addS3Target(cluster);
    await cluster.succeed('volume', 'backup', claim, '--target', 's3');
    await cluster.succeed('volume', 'restore', claim, '--as', 'copy');
    await cluster.inVolume('echo second > state');
    await cluster.succeed('volume', 'restore', claim);
    await cluster.untilDatabaseRuns();
    expect(await cluster.inVolume('cat state')).toBe('first');
    minio.kill('SIGKILL');
    expect(await failureOf(cluster, 'volume', 'backup', claim, '--target', 's3')).toContain(
      'TargetUnreachable',
    );
  });
});

describe('a deleted namespace', {
  ...needs(...['restic', 'minio', 'rclone'].map((name) => program(name))),
}, () => {
  const cluster = new DatabaseCluster('backup-import');
  beforeAll(() => cluster.start('--nodes', '1'));
  afterAll(() => cluster.remove());

  it('gets its claim back from S3, with a sparse file that is larger than the claim', async () => {
    await addS3Target(cluster);
    const inShop = (...args: string[]) => cluster.succeed('-n', 'shop', ...args);
    const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'files' } }];
    const runInVolume = async (name: string, script: string): Promise<string> => {
      const containers = [
        { name, command: ['sh', '-ec', script], volumeMounts: [{ name: 'data', mountPath: '/data' }] },
      ];
      const spec = { restartPolicy: 'Never' as const, containers, volumes };
      const { metadata } = await cluster.client.create(Task, {
        metadata: { namespace: 'shop', name },
        spec,
      });
      await eventually(
        `${name} succeeds`,
        async () => (await cluster.client.get(Task, metadata)).status.phase === 'Succeeded',
      );
      return (await inShop('logs', name)).stdout;
    };
    await cluster.client.create(Namespace, { metadata: { name: 'shop' } });
    await cluster.client.create(PersistentVolumeClaim, {
      metadata: { namespace: 'shop', name: 'files' },
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '160Mi' } } },
    });
    await runInVolume('write', 'truncate -s 400M /data/sparse');
    await inShop('volume', 'backup', 'files', '--target', 's3');
    await inShop('volume', 'restore', 'files');
    await cluster.succeed('delete', 'namespace', 'shop');
    const { stdout } = await inShop('volume', 'backup-target', '--target', 's3', '--import');
    expect(stdout).toContain('1 imported');
    await inShop('volume', 'restore', 'files');
    expect(await runInVolume('read', 'stat -c %s /data/sparse')).toBe(String(400 << 20));
  });
});

describe('a node that fails', needsTools, () => {
  const cluster = startCluster('backup-nodes');
  const checksum = (): Promise<string> => cluster.inVolume('sha256sum table');
  const untilFillRuns = (): Promise<unknown> =>
    eventually('the restore runs', async () => {
      const scope = { namespace: 'kube-system', labelSelector: 'gantry.dev/data-task=populate' };
      return (await cluster.client.list(Task, scope)).items.some(({ status }) => status.phase === 'Running');
    });

  // A stopped MinIO keeps each operation from ending before its fault.
  it('loses no data to a network cut in a backup, or to a killed agent or a power loss in a restore', async () => {
    const { minio, directory } = await addS3Target(cluster);
    const home = await cluster.untilDatabaseRuns();
    const nft = (rules: string) =>
      execFileSync('ip', ['netns', 'exec', `gantry-${cluster.machineName}-${home}`, 'nft', rules]);
    const original = await checksum();
    const backUp = ['volume', 'backup', claim, '--target', 's3'];

    const cut = failureOf(cluster, ...backUp);
    await eventually('restic holds a lock', () =>
      readdirSync(directory, { recursive: true, encoding: 'utf8' }).some((name) => name.includes('/locks/')),
    );
    minio.kill('SIGSTOP');
    nft('table inet cut { chain incoming { type filter hook prerouting priority -500; iif != lo drop; }; }');
    minio.kill('SIGCONT');
    expect(await cut).toContain('NodeUnreachable');
    nft('delete table inet cut');
    await cluster.succeed('wait', `node/${home}`, '--for=condition=Ready', '--timeout=100s');
    await cluster.succeed(...backUp);

    await cluster.untilDatabaseRuns();
    await cluster.inVolume('echo changed > table');
    minio.kill('SIGSTOP');
    const restored = cluster.succeed('volume', 'restore', claim);
    await untilFillRuns();
    signal(cluster.parts.parts[`node-${home}`]!, 'SIGKILL');
    minio.kill('SIGCONT');
    await restored;
    await cluster.untilDatabaseRuns();
    expect(await checksum()).toBe(original);

    await cluster.inVolume('echo second > state');
    const other = home === 'n1' ? 'n2' : 'n1';
    minio.kill('SIGSTOP');
    const lost = failureOf(cluster, 'volume', 'restore', claim, '--node', other);
    await untilFillRuns();
    await powerOffNode(cluster, other);
    minio.kill('SIGCONT');
    expect(await lost).toMatch(/NodeUnreachable.*the claim is unchanged/);
    expect(await cluster.inVolume('cat state')).toBe('second');
    await cluster.succeed('volume', 'restore', claim);
    await cluster.untilDatabaseRuns();
    expect(await cluster.inVolume('cat state')).toBe('first');
  }, 600_000);
});

describe('a ReadWriteOnce hostPath volume that two nodes can mount', needsTools, () => {
  const cluster = new DatabaseCluster('backup-host-path');
  const path = join(cluster.outside, 'shared');
  let password: string;
  beforeAll(async () => {
    mkdirSync(path, { recursive: true });
    writeFileSync(join(path, directoryMarker), '');
    await cluster.start('--nodes', '2', '--agent-flag', `allow-host-path=${cluster.outside}:rw`);
    const { stdout } = await cluster.succeed('volume', 'backup-target', cluster.target);
    password = /^ {2}(\w+)$/m.exec(stdout)?.[1] ?? '';
    await cluster.apply({
      apiVersion: 'storage.k8s.io/v1',
      kind: 'StorageClass',
      metadata: { name: 'files' },
      provisioner: directoryProvisioner,
      parameters: { path },
    });
    await cluster.apply(claimOf(claim, 'files', 'ReadWriteOnce'));
    await cluster.startDatabase();
    await cluster.inVolume('echo first > state');
  });
  afterAll(() => cluster.remove());

  it('is backed up, cloned and restored', async () => {
    await cluster.succeed('volume', 'backup', claim);
    await cluster.inVolume('echo second > state');
    await cluster.succeed('volume', 'clone', claim, '--as', 'clone');
    await cluster.succeed('volume', 'clone', claim, '--as', 'local-clone', '--storage-class', 'local');
    await cluster.succeed('volume', 'restore', claim);
    await cluster.untilDatabaseRuns();
    expect(await cluster.inVolume('cat state')).toBe('first');
    for (const name of ['clone', 'local-clone']) {
      await cluster.succeed('cp', `pvc/${name}:/state`, join(cluster.outside, name));
      expect(readFileSync(join(cluster.outside, name), 'utf8')).toBe('second\n');
    }
  });

  it('is restored by hand with the commands of the manual', () => {
    const page = readFileSync(join(import.meta.dirname, '../../../docs/storage/backups.md'), 'utf8');
    const directory = readdirSync(cluster.target).find((name) => name.startsWith('default.')) ?? '';
    const script = (/```sh\n(directory=.*?)```/s.exec(page)?.[1] ?? '')
      .replace('default.6f1c…', directory)
      .replaceAll('/mnt/backups', cluster.target);
    writeFileSync(join(cluster.outside, 'password.txt'), `${password}\n`);
    const env = { ...process.env, ...cluster.environment };
    execFileSync('sh', ['-ec', script], { cwd: cluster.outside, env });
    expect(readFileSync(join(cluster.outside, 'out/volume/state'), 'utf8')).toBe('first\n');
  });
});

describe('a lost cluster', needsTools, () => {
  const cluster = startCluster('backup-disaster');

  it('returns with its data', async () => {
    const [file, keys] = [join(cluster.outside, 'today.backup'), join(cluster.outside, 'keys')];
    await cluster.succeed('backup', '--volumes', file);
    await cluster.succeed('key', 'save', keys);
    await cluster.succeed('down', '--delete-volumes', '--name', cluster.name);
    await cluster.start('--nodes', '1');
    await cluster.succeed('key', 'add', keys);
    expect((await cluster.succeed('restore', file, '--yes')).stdout).toContain('volume restore --lost');
    await cluster.client.delete(Node, { name: 'n2' });
    await eventually('the claim is Lost', async () => {
      const { status } = await cluster.client.get(PersistentVolumeClaim, {
        namespace: 'default',
        name: claim,
      });
      return status.phase === 'Lost';
    });
    await cluster.succeed('volume', 'restore', '--lost', '-A');
    await cluster.untilDatabaseRuns();
    expect(await cluster.inVolume('cat state')).toBe('first');
  });
});
