/**
 * Measures the storage for 30 days of history in a cluster with 1,000 nodes and 10,000 tasks, and the latency
 * of the CLI commands that query it.
 */
import { execa } from 'execa';
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { simulatedLabel } from '../../api/kinds/nodes/node-labels.ts';
import { Job, Task } from '../../api/kinds/resources.ts';
import type { Client } from '../../client/client.ts';
import { readRecord } from '../../cluster/local/cluster-home.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { fillJournal, storedHistory } from '../kit/generated-history.ts';
import { gantry, onLocalCluster } from '../kit/local-cluster.ts';
import { percentile, type Table } from '../kit/table.ts';
import { shareOfWrites } from '../kit/write-share.ts';

const nodes = 1000;
const jobs = 100;
const tasksOfJob = 100;
const changesOfJob = 50;
const days = 30;
/** Each task lives for a day. */
const endsPerDay = jobs * tasksOfJob;
const runs = 10;

/** Runs the benchmark. Arguments: `[questions writes]`, for query latency and write overhead. */
export async function run(args: string[]): Promise<Table[]> {
  const has = (name: string): boolean => args.length === 0 || args.includes(name);
  return [
    ...(has('writes') ? [await shareOfWrites()] : []),
    ...(has('questions') ? [await questions()] : []),
  ];
}

function questions(): Promise<Table> {
  const flags = ['--etcd', '--sim', `${nodes}`, '--nodes', '1'];
  return onLocalCluster(async ({ client, home, env }) => {
    const { store: storeUrl = '' } = (await readRecord(home)) ?? {};
    await runTasks(client);
    await endOne(client);
    await fillJournal(storeUrl, { days, jobs, endsPerDay });
    const { journalBytes, journalDays, versions, versionBytes } = await storedHistory(storeUrl);
    const asked: [question: string, args: string[]][] = [
      ['gantry version --client (baseline, no API request)', ['version', '--client']],
      ['history of a job, 50 versions', ['history', 'job/web-7']],
      ['first log line of a deleted task, logs --since 24h', ['logs', 'job/over', '--since', '24h']],
      ['timeline of half an hour, three weeks ago', ['timeline', ...halfAnHour(21)]],
    ];
    const rows = [];
    for (const [question, words] of asked) {
      const samples = [];
      for (let at = 0; at < runs; at++) samples.push(await firstLineMs(words, env));
      rows.push([question, percentile(samples, 0.5), percentile(samples, 0.9)]);
    }
    return {
      title: `Time in ms to a command's first output line, with ${days} days of history for ${nodes} nodes and ${endsPerDay} tasks`,
      columns: ['', 'p50', 'p90'],
      rows,
      notes: [
        `Journal: ${mebibytes(journalBytes)} for ${journalDays.toFixed(1)} days (limit 64 MiB); ${versions.toLocaleString('en-US')} versions: ${mebibytes(versionBytes)} (limit 256 MiB).`,
      ],
    };
  }, flags);
}

const mebibytes = (bytes: number): string => `${(bytes / 2 ** 20).toFixed(1)} MiB`;

function halfAnHour(daysAgo: number): string[] {
  const from = Date.now() - daysAgo * 86_400_000;
  return ['--from', new Date(from).toISOString(), '--to', new Date(from + 1_800_000).toISOString()];
}

/** Starts all the jobs, then updates each repeatedly to build up its version history. */
async function runTasks(client: Client): Promise<void> {
  const names = Array.from({ length: jobs }, (_, at) => `web-${at}`);
  const container = { name: 'main', command: ['sleep', 'infinity'], resources: { requests: { cpu: '10m' } } };
  const nodeSelector = { [simulatedLabel]: 'true' };
  for (const name of names)
    await client.create(Job, {
      metadata: { namespace: 'default', name },
      spec: {
        type: 'Service',
        replicas: tasksOfJob,
        template: { spec: { nodeSelector, containers: [container] } },
      },
    });
  await until(async () => {
    const { items } = await client.list(Job, { namespace: 'default' });
    return items.every(({ status }) => status.readyReplicas === tasksOfJob);
  });
  for (let change = 1; change < changesOfJob; change++)
    await Promise.all(
      names.map((name) => {
        const body = { spec: { disruption: { maxUnavailable: change } } };
        return client.patch(Job, { namespace: 'default', name }, { type: 'merge', body });
      }),
    );
}

/** Runs a task on the real node that logs one line and exits, then deletes it together with its job. */
async function endOne(client: Client): Promise<void> {
  const key = { namespace: 'default', name: 'over' };
  const containers = [{ name: 'main', command: ['echo', 'all is well'] }];
  await client.create(Job, {
    metadata: key,
    spec: { template: { spec: { nodeSelector: { 'kubernetes.io/hostname': 'n1' }, containers } } },
  });
  await until(async () => (await client.get(Job, key)).status.phase === 'Complete');
  await client.delete(Job, key);
  await until(async () => {
    const { items } = await client.list(Task, {
      namespace: 'default',
      labelSelector: `${jobNameLabel}=over`,
    });
    return items.length === 0;
  });
  // The journal is written every five seconds.
  await sleep(systemClock, 6000);
}

async function until(isSo: () => Promise<boolean>): Promise<void> {
  while (!(await isSo())) await sleep(systemClock, 250);
}

async function firstLineMs(args: readonly string[], env: Record<string, string>): Promise<number> {
  const startMs = performance.now();
  const command = execa(gantry, args, { env });
  for await (const _line of command) {
    const tookMs = performance.now() - startMs;
    await command;
    return tookMs;
  }
  throw new Error(`gantry ${args.join(' ')} produced no output`);
}
