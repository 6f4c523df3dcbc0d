/**
 * Measures the first and the second backup of a volume in which 1 % has changed, next to the same restic commands
 * run by hand. Usage: volume-backup [MiB], by default 2048.
 *
 * The data is random, so it does not compress. restic stores chunks of about 1.5 MiB, so the amount that it
 * transfers depends on how scattered the change is. Here, one contiguous percent of the data is overwritten.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { realpath } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { PersistentVolume, PersistentVolumeClaim, Task } from '../../api/kinds/resources.ts';
import { gantry, type LocalCluster, onLocalCluster } from '../kit/local-cluster.ts';
import type { Table } from '../kit/table.ts';

const mebibyte = 1024 ** 2;
const fileMebibytes = 64;

export async function run([size = '2048']: string[]): Promise<Table> {
  const mebibytes = Number(size);
  if (!Number.isInteger(mebibytes / fileMebibytes) || mebibytes <= 0 || mebibytes > 4096)
    throw new Error(`the size must be a multiple of ${fileMebibytes} MiB up to 4096, got ${size}`);
  const scratch = mkdtempSync(join(tmpdir(), 'gantry-bench-backup-'));
  try {
    return await onLocalCluster((cluster) => measure(cluster, scratch, mebibytes), ['--nodes', '1']);
  } finally {
    rmSync(scratch, { recursive: true });
  }
}

async function measure(cluster: LocalCluster, scratch: string, mebibytes: number): Promise<Table> {
  const command = (...args: string[]) => execa(gantry, args, { env: cluster.env });
  const write = (script: string) =>
    command('exec', 'writer', '--', 'sh', '-ec', `cd /data; ${script}; sync -f .`);
  const [target, repository] = [join(scratch, 'target'), join(scratch, 'by-hand')];
  const env = {
    RESTIC_REPOSITORY: repository,
    RESTIC_PASSWORD: 'bench',
    RESTIC_CACHE_DIR: join(scratch, 'cache'),
  };
  const restic = (...args: string[]) => execa('restic', args, { env });
  mkdirSync(target);
  await command('volume', 'backup-target', target);
  const path = await startWriter(cluster, mebibytes);
  const round = async (label: string, changed: number, verified: string): Promise<Table['rows'][number]> => {
    const own = await growthOf(target, () => command('volume', 'backup', 'data'));
    const peer = await growthOf(repository, async () => {
      if (label === 'first') await restic('init');
      await restic('backup', await realpath(path));
      await restic('check', '--read-data-subset', verified);
    });
    return [
      label,
      changed,
      own.mebibytes,
      peer.mebibytes,
      own.seconds,
      peer.seconds,
      own.seconds / peer.seconds,
    ];
  };
  mkdirSync(repository);
  await write(`head -c ${mebibytes}M /dev/urandom | split -d -b ${fileMebibytes}M - file`);
  const first = await round('first', mebibytes, '100%');
  const changed = Math.ceil(mebibytes / 100);
  await write(`dd if=/dev/urandom of=file00 bs=1M seek=8 count=${changed} conv=notrunc iflag=fullblock`);
  const second = await round('second', changed, '5%');
  return {
    title: `Backups of a ${mebibytes} MiB volume to a directory, with verification`,
    columns: ['backup', 'changed MiB', 'Gantry MiB', 'restic MiB', 'Gantry s', 'restic s', 'time ratio'],
    rows: [first, second],
    notes: [
      'MiB is the growth of the target. Gantry reads a point-in-time view; restic by hand reads the live files.',
      (await restic('version')).stdout,
    ],
  };
}

/** Starts a task that mounts a new claim, and returns the path of its volume. */
async function startWriter({ client, env }: LocalCluster, mebibytes: number): Promise<string> {
  const namespace = 'default';
  await client.create(PersistentVolumeClaim, {
    metadata: { namespace, name: 'data' },
    spec: {
      accessModes: ['ReadWriteOnce'],
      resources: { requests: { storage: `${mebibytes * 1.5 + 512}Mi` } },
    },
  });
  await client.create(Task, {
    metadata: { namespace, name: 'writer' },
    spec: {
      terminationGracePeriodSeconds: 1,
      containers: [
        { name: 'main', command: ['sleep', '1d'], volumeMounts: [{ name: 'data', mountPath: '/data' }] },
      ],
      volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }],
    },
  });
  await execa(gantry, ['wait', 'task/writer', '--for=jsonpath={.status.phase}=Running'], { env });
  return (await client.list(PersistentVolume)).items[0]?.spec.local?.path ?? '';
}

async function growthOf(
  directory: string,
  work: () => Promise<unknown>,
): Promise<{ mebibytes: number; seconds: number }> {
  const size = async (): Promise<number> =>
    Number.parseInt((await execa('du', ['-sb', directory])).stdout, 10);
  const before = await size();
  const beganMs = performance.now();
  await work();
  const seconds = (performance.now() - beganMs) / 1000;
  return { mebibytes: ((await size()) - before) / mebibyte, seconds };
}
