/**
 * Compares a local volume that has a hard size limit with a directory on the same disk, and an encrypted volume with
 * that plain one, with fio and pgbench. The random workloads also run on a loop device without a file system, which
 * shows that device's share of the cost. The sides alternate, so that background load affects them equally. Needs root,
 * fio and PostgreSQL.
 *
 *   npm run bench -- local-volume [--seconds 4] [--rounds 3] [--size 256] [--directory /var/tmp]
 */

import { randomBytes } from 'node:crypto';
import { chmod, mkdir, mkdtemp, readdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { execa } from 'execa';
import { localVolumePath, volumeKeyBytes } from '../../api/kinds/storage/encrypted-volume.ts';
import { runCommand } from '../../nodeagent/command.ts';
import { createEncryptedImage } from '../../nodeagent/volumes/encrypted-image.ts';
import { removeTaskDirectory } from '../../nodeagent/volumes/task-directory.ts';
import { createImage, dataOfImage } from '../../nodeagent/volumes/volume-image.ts';
import { percentile, type Table } from '../kit/table.ts';

interface Settings {
  seconds: number;
  rounds: number;
  /** The size of fio's files. pgbench's tables are about half as large. */
  mebibytes: number;
}

interface Workload {
  name: string;
  /** `place` is a directory, or a block device if the workload `runsOnDevice`. */
  measure: (place: string, settings: Settings) => Promise<number>;
  runsOnDevice?: boolean;
  /** Whether it makes one request at a time, so that its rate gives the time of a request. */
  isSerial?: boolean;
}

function random(name: string, options: readonly string[]): Workload {
  return {
    name: `fio 8 KiB random ${name} (IOPS)`,
    measure: (place, settings) => fio(place, settings, ['--bs=8k', ...options, ...timed(settings)]),
    runsOnDevice: true,
    isSerial: !options.some((option) => option.startsWith('--iodepth')),
  };
}

const sequentialWrite = ['--rw=write', '--bs=1M', '--end_fsync=1'];

const workloads: Workload[] = [
  { name: 'pgbench, 4 clients (transactions/s)', measure: pgbench },
  random('write, fdatasync each', ['--rw=randwrite', '--fdatasync=1', '--overwrite=1']),
  random('read, direct, depth 1', ['--rw=randread', '--direct=1']),
  random('read, direct, depth 16', ['--rw=randread', '--direct=1', '--ioengine=libaio', '--iodepth=16']),
  {
    name: 'fio sequential write, then fsync (MiB/s)',
    measure: (place, settings) => fio(place, settings, sequentialWrite),
  },
];

export async function run(args: string[]): Promise<Table> {
  const option = (value: string) => ({ type: 'string', default: value }) as const;
  const options = {
    seconds: option('4'),
    rounds: option('3'),
    size: option('256'),
    directory: option('/var/tmp'),
  };
  const { values } = parseArgs({ args, options });
  const settings = {
    seconds: Number(values.seconds),
    rounds: Number(values.rounds),
    mebibytes: Number(values.size),
  };
  const root = await mkdtemp(join(values.directory, 'gantry-bench-'));
  try {
    const [bare, volume] = [join(root, 'bare'), join(root, 'volume')];
    await mkdir(bare);
    await Promise.all([chmod(root, 0o711), chmod(bare, 0o777)]);
    const [encrypted, bytes] = [
      localVolumePath(root, 'volume', true),
      (settings.mebibytes * 4 + 1024) * 2 ** 20,
    ];
    await createImage(volume, bytes);
    await createEncryptedImage(encrypted, bytes, randomBytes(volumeKeyBytes));
    const rows = await withLoopDevice(join(root, 'loop'), settings, async (device) => {
      const places = { bare, volume: dataOfImage(volume), encrypted: dataOfImage(encrypted), device };
      const measured: Table['rows'] = [];
      for (const workload of workloads) measured.push(await compare(workload, places, settings));
      return measured;
    });
    return {
      title: `A local volume with a hard limit, an encrypted one, and the bare disk (median of ${values.rounds} rounds)`,
      columns: [
        '',
        'bare disk',
        'volume',
        'ratio',
        'added µs',
        'bare loop device',
        'its ratio',
        'encrypted',
        'ratio to volume',
      ],
      rows,
    };
  } finally {
    await removeTaskDirectory(root);
  }
}

async function compare(
  { name, measure, runsOnDevice, isSerial }: Workload,
  { bare, volume, encrypted, device }: Record<'bare' | 'volume' | 'encrypted' | 'device', string>,
  settings: Settings,
): Promise<Table['rows'][number]> {
  const sides = [bare, volume, encrypted, ...(runsOnDevice ? [device] : [])].map((place) => ({
    place,
    samples: [] as number[],
  }));
  for (let round = 0; round < settings.rounds; round++)
    for (const { place, samples } of round % 2 === 0 ? sides : sides.toReversed())
      samples.push(await measure(place, settings));
  const [ofDisk = 0, ofVolume = 0, ofEncrypted = 0, ofDevice] = sides.map(({ samples }) =>
    percentile(samples, 0.5),
  );
  const ratio = (rate: number, base = ofDisk): string => `${Math.round((rate / base) * 100)} %`;
  const added = isSerial ? Math.round(1e6 / ofVolume - 1e6 / ofDisk) : '';
  return [
    name,
    ofDisk,
    ofVolume,
    ratio(ofVolume),
    added,
    ofDevice ?? '',
    ofDevice === undefined ? '' : ratio(ofDevice),
    ofEncrypted,
    ratio(ofEncrypted, ofVolume),
  ];
}

async function withLoopDevice<T>(
  file: string,
  settings: Settings,
  use: (device: string) => Promise<T>,
): Promise<T> {
  await execa('fallocate', ['--length', `${settings.mebibytes}M`, file]);
  const device = (await runCommand('losetup', ['--find', '--show', '--direct-io=on', file])).trim();
  try {
    // A read of a block that was never written would not reach the disk.
    await fio(device, settings, sequentialWrite);
    return await use(device);
  } finally {
    await runCommand('losetup', ['--detach', device]);
  }
}

function timed({ seconds }: Settings): string[] {
  return ['--time_based', `--runtime=${Math.ceil(seconds / 2)}`];
}

/** Returns the I/O operations per second. */
async function fio(place: string, { mebibytes }: Settings, options: readonly string[]): Promise<number> {
  const common = ['--name=fio', `--size=${mebibytes}M`, '--output-format=json'];
  const isDevice = (await stat(place)).isBlockDevice();
  const target = isDevice ? [`--filename=${place}`] : [`--directory=${place}`, '--unlink=1'];
  const { stdout } = await execa('fio', [...common, ...target, ...options]);
  const { jobs } = JSON.parse(stdout) as { jobs: Record<'read' | 'write', { iops: number }>[] };
  return (jobs[0]?.read.iops ?? 0) + (jobs[0]?.write.iops ?? 0);
}

async function pgbench(directory: string, { seconds, mebibytes }: Settings): Promise<number> {
  const [version = ''] = (await readdir('/usr/lib/postgresql')).sort().reverse();
  const data = join(directory, 'postgres');
  // PostgreSQL refuses to run as root.
  const asNobody = (program: string, ...args: string[]) =>
    execa(join('/usr/lib/postgresql', version, 'bin', program), args, {
      uid: 65534,
      gid: 65534,
      cwd: directory,
    });
  await asNobody('initdb', '--no-sync', data);
  const server = `-c listen_addresses= -k ${data}`;
  await asNobody('pg_ctl', 'start', '--wait', '-D', data, '-l', join(data, 'log'), '-o', server);
  try {
    await asNobody('pgbench', '-h', data, '-i', '-s', String(Math.ceil(mebibytes / 32)), 'postgres');
    await execa('sync', ['--file-system', data]);
    const { stdout } = await asNobody('pgbench', '-h', data, '-c', '4', '-T', String(seconds), 'postgres');
    return Number(/^tps = ([\d.]+)/m.exec(stdout)?.[1]);
  } finally {
    await asNobody('pg_ctl', 'stop', '--wait', '-D', data, '-m', 'immediate');
    await rm(data, { recursive: true });
  }
}
