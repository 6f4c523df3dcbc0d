/**
 * Measures the downtime of a volume move on a real local cluster, beside the last pass of rsync by hand. The
 * volume holds one file, the worst case, and 1 % of its pages change after the first copy. The argument is the
 * size in MiB.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import {
  Job,
  PersistentVolumeClaim,
  PodDisruptionBudget,
  Task,
  VolumeMove,
} from '../../api/kinds/resources.ts';
import { isMoveFinished } from '../../api/kinds/storage/move-rules.ts';
import { isServing } from '../../api/kinds/tasks/task-phase.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { gantry, type LocalCluster, onLocalCluster } from '../kit/local-cluster.ts';
import type { Table } from '../kit/table.ts';

const key = { namespace: 'default', name: 'db' };
const labels = { app: 'db' };

const fill = (mebibytes: number): string => `head -c ${mebibytes}M /dev/urandom > file; sync -f .`;
const change = (mebibytes: number): string =>
  `for page in $(shuf -i 0-${mebibytes * 128 - 1} -n ${Math.ceil(mebibytes * 1.28)}); do
     dd if=/dev/urandom of=file bs=8k count=1 seek=$page conv=notrunc status=none
   done; sync -f .`;

export async function run([size = '2048']: string[]): Promise<Table> {
  const mebibytes = Number(size);
  const byHand = await rsyncByHand(mebibytes);
  const moved = await onLocalCluster((cluster) => move(cluster, mebibytes), ['--nodes', '2']);
  return {
    title: `Moving a volume of ${mebibytes} MiB with 1 % changed, in seconds`,
    columns: ['', 'first copy', 'downtime', 'downtime / by hand'],
    rows: [
      ['rsync by hand', byHand.copy, byHand.downtime, 1],
      ['VolumeMove', moved.copy, moved.downtime, moved.downtime / byHand.downtime],
    ],
    notes: [
      'By hand: rsync -a --inplace --no-whole-file and sync between two directories, without a network or a task.',
      'VolumeMove: from the eviction until the new task is ready. Its first copy includes a full comparison, and the digests of the target.',
      'Target: at most 10 s of downtime for 2048 MiB.',
    ],
  };
}

interface Times {
  copy: number;
  downtime: number;
}

async function seconds(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return (performance.now() - startMs) / 1000;
}

async function rsyncByHand(mebibytes: number): Promise<Times> {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-bench-'));
  const cwd = join(directory, 'source');
  const shell = (script: string) => execa('sh', ['-euc', script], { cwd });
  const rsync = () =>
    shell('rsync -a --ignore-times --inplace --no-whole-file ./ ../target; sync -f ../target');
  try {
    mkdirSync(cwd);
    await shell(fill(mebibytes));
    const copy = await seconds(rsync);
    await shell(change(mebibytes));
    return { copy, downtime: await seconds(rsync) };
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

async function move({ client, env }: LocalCluster, mebibytes: number): Promise<Times> {
  const until = async (isDone: () => Promise<boolean | undefined>): Promise<void> => {
    while (!(await isDone())) await sleep(systemClock, 250);
  };
  const servingTask = async () => (await client.list(Task, { namespace: 'default' })).items.find(isServing);
  const inTask = async (script: string): Promise<string> => {
    const name = (await servingTask())?.metadata.name ?? '';
    return (await execa(gantry, ['exec', name, '--', 'sh', '-euc', `cd /data; ${script}`], { env })).stdout;
  };
  const storage = `${Math.ceil(mebibytes * 1.2)}Mi`;
  await client.create(PersistentVolumeClaim, {
    metadata: key,
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage } } },
  });
  const main = {
    name: 'main',
    command: ['sh', '-c', 'trap exit TERM; sleep 1d & wait'],
    volumeMounts: [{ name: 'data', mountPath: '/data' }],
  };
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: key.name } }];
  await client.create(Job, {
    metadata: key,
    spec: { type: 'Service', template: { metadata: { labels }, spec: { containers: [main], volumes } } },
  });
  await until(async () => (await servingTask()) !== undefined);
  await inTask(fill(mebibytes));
  // The budget keeps the move waiting after its first copy, until the file has been changed.
  await client.create(PodDisruptionBudget, {
    metadata: key,
    spec: { maxUnavailable: 0, selector: { matchLabels: labels } },
  });
  let current = await client.create(VolumeMove, { metadata: key, spec: { claimName: key.name } });
  const hasEnded = async (): Promise<boolean> =>
    isMoveFinished((current = await client.get(VolumeMove, key)));
  const copy = await seconds(() =>
    until(async () => (await hasEnded()) || current.status.message?.includes('cannot be evicted')),
  );
  const checksum = await inTask(`${change(mebibytes)}; cksum file`);
  await client.delete(PodDisruptionBudget, key);
  await until(hasEnded);
  const { downtimeMilliseconds, message } = current.status;
  if (downtimeMilliseconds === undefined) throw new Error(`the move did not succeed: ${message}`);
  if ((await inTask('cksum file')) !== checksum) throw new Error('the moved file differs');
  return { copy, downtime: downtimeMilliseconds / 1000 };
}
