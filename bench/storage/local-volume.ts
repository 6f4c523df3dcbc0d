/**
 * Compares a local volume that has a hard size limit with a directory on the same disk, with fio and pgbench. The
 * two alternate, so that background load affects both equally. Needs root, fio and PostgreSQL.
 *
 *   npm run bench -- local-volume [--seconds 4] [--rounds 3] [--size 256] [--directory /var/tmp]
 */
import { chmod, mkdir, mkdtemp, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { execa } from 'execa';
import { removeTaskDirectory } from '../../nodeagent/volumes/task-directory.ts';
import { createImage, dataOfImage } from '../../nodeagent/volumes/volume-image.ts';
import { percentile, type Table } from '../kit/table.ts';

interface Settings {
  seconds: number;
  /** The size of fio's files. pgbench's tables are about half as large. */
  mebibytes: number;
}

type Workload = (directory: string, settings: Settings) => Promise<number>;

const workloads: Record<string, Workload> = {
  'pgbench, 4 clients (transactions/s)': pgbench,
  'fio 8 KiB random write, fdatasync each (IOPS)': (directory, settings) =>
    fio(directory, settings, [
      '--rw=randwrite',
      '--bs=8k',
      '--fdatasync=1',
      '--overwrite=1',
      ...timed(settings),
    ]),
  'fio 8 KiB random read, direct, depth 1 (IOPS)': (directory, settings) =>
    fio(directory, settings, ['--rw=randread', '--bs=8k', '--direct=1', ...timed(settings)]),
  'fio 8 KiB random read, direct, depth 16 (IOPS)': (directory, settings) =>
    fio(directory, settings, [
      '--rw=randread',
      '--bs=8k',
      '--direct=1',
      '--ioengine=libaio',
      '--iodepth=16',
      ...timed(settings),
    ]),
  'fio sequential write, then fsync (MiB/s)': (directory, settings) =>
    fio(directory, settings, ['--rw=write', '--bs=1M', '--end_fsync=1']),
};

export async function run(args: string[]): Promise<Table> {
  const option = (value: string) => ({ type: 'string', default: value }) as const;
  const options = {
    seconds: option('4'),
    rounds: option('3'),
    size: option('256'),
    directory: option('/var/tmp'),
  };
  const { values } = parseArgs({ args, options });
  const settings = { seconds: Number(values.seconds), mebibytes: Number(values.size) };
  const root = await mkdtemp(join(values.directory, 'gantry-bench-'));
  try {
    const [bare, volume] = [join(root, 'bare'), join(root, 'volume')];
    await mkdir(bare);
    await Promise.all([chmod(root, 0o711), chmod(bare, 0o777)]);
    await createImage(volume, (settings.mebibytes * 4 + 1024) * 2 ** 20);
    const rows: Table['rows'] = [];
    for (const [name, workload] of Object.entries(workloads)) {
      const sides = [bare, dataOfImage(volume)].map((directory) => ({ directory, samples: [] as number[] }));
      for (let round = 0; round < Number(values.rounds); round++)
        for (const { directory, samples } of round % 2 === 0 ? sides : sides.toReversed())
          samples.push(await workload(directory, settings));
      const [ofDisk = 0, ofVolume = 0] = sides.map(({ samples }) => percentile(samples, 0.5));
      rows.push([name, ofDisk, ofVolume, `${Math.round((ofVolume / ofDisk) * 100)} %`]);
    }
    return {
      title: `A local volume with a hard limit, and the bare disk (median of ${values.rounds} rounds)`,
      columns: ['', 'bare disk', 'volume', 'ratio'],
      rows,
    };
  } finally {
    await removeTaskDirectory(root);
  }
}

function timed({ seconds }: Settings): string[] {
  return ['--time_based', `--runtime=${Math.ceil(seconds / 2)}`];
}

/** Returns the I/O operations per second. */
async function fio(directory: string, { mebibytes }: Settings, options: readonly string[]): Promise<number> {
  const common = ['--name=fio', `--size=${mebibytes}M`, '--unlink=1', '--output-format=json'];
  const { stdout } = await execa('fio', [...common, ...options], { cwd: directory });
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
