/** Uses a CPU profile to measure the share of API server time that recording history takes during writes. */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Job, Task } from '../../api/kinds/resources.ts';
import { BenchCluster, createNodes, parallel } from './control-plane.ts';
import type { Table } from './table.ts';

const nodes = 100;
const tasks = 5000;
const jobs = 200;
const inFlight = 32;

/**
 * Measures two workloads: task lifecycles, and job edits by users, which in practice are less than a tenth as
 * frequent.
 */
export async function shareOfWrites(): Promise<Table> {
  const rows = [
    ['tasks: created, bound, running, succeeded, deleted', await share(liveAndDie)],
    ['jobs: created and updated ten times', await share(changeJobs)],
  ];
  return {
    title: 'Share of API server CPU time spent on the journal and object versions during writes',
    columns: ['', '%'],
    rows,
  };
}

async function share(work: (cell: BenchCluster) => Promise<void>): Promise<number> {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-bench-'));
  const { GANTRY_PROFILES } = process.env;
  process.env['GANTRY_PROFILES'] = directory;
  try {
    const cell = await BenchCluster.start('embedded');
    try {
      await work(cell);
    } finally {
      await cell.stop();
    }
    const [file = ''] = readdirSync(directory);
    return 100 * shareIn(JSON.parse(readFileSync(join(directory, file), 'utf8')) as Profile);
  } finally {
    if (GANTRY_PROFILES === undefined) delete process.env['GANTRY_PROFILES'];
    else process.env['GANTRY_PROFILES'] = GANTRY_PROFILES;
    rmSync(directory, { recursive: true, force: true });
  }
}

async function liveAndDie(cell: BenchCluster): Promise<void> {
  await createNodes(cell.client, nodes);
  const scheduler = await cell.clientOf('scheduler');
  const controllers = await cell.clientOf('controllers');
  const spec = {
    schedulerName: 'nobody',
    containers: [{ name: 'main', command: ['sleep', 'infinity'] }],
  };
  await parallel(tasks, inFlight, async (at) => {
    const key = { namespace: 'default', name: `task-${at}` };
    await cell.client.create(Task, { metadata: key, spec });
    const binds = [{ ...key, node: `sim-${at % nodes}` }];
    const failed = (await scheduler.commit({ mode: 'Incremental', binds })).find((result) => result);
    if (failed) throw failed;
    for (const phase of ['Running', 'Succeeded'])
      await controllers.patch(
        Task,
        key,
        { type: 'merge', body: { status: { phase } } },
        { subresource: 'status' },
      );
    await cell.client.delete(Task, key);
  });
}

async function changeJobs({ client }: BenchCluster): Promise<void> {
  const template = { spec: { containers: [{ name: 'main', command: ['sleep', 'infinity'] }] } };
  await parallel(jobs, inFlight, async (at) => {
    const key = { namespace: 'default', name: `job-${at}` };
    await client.create(Job, { metadata: key, spec: { type: 'Service', replicas: 1, template } });
    for (let replicas = 2; replicas < 12; replicas++)
      await client.patch(Job, key, { type: 'merge', body: { spec: { replicas } } });
  });
}

interface Profile {
  nodes: readonly {
    id: number;
    callFrame: { functionName: string };
    children?: readonly number[];
  }[];
  samples: readonly number[];
  timeDeltas: readonly number[];
}

/** The names of the API server functions that record history, in journal.ts and versions.ts. */
const historyFunctions = new Set(['note', 'bundleOf', 'versionOperation']);

/** Returns the share of non-idle CPU time that was spent recording history. */
function shareIn({ nodes: calls, samples, timeDeltas }: Profile): number {
  const callOf = new Map(calls.map((call) => [call.id, call]));
  const past = new Set<number>();
  const follow = (ids: readonly number[], isPast: boolean): void => {
    for (const id of ids) {
      const { callFrame, children = [] } = callOf.get(id)!;
      const isOwn = isPast || historyFunctions.has(callFrame.functionName);
      if (isOwn) past.add(id);
      follow(children, isOwn);
    }
  };
  follow([calls[0]!.id], false);
  let [all, own] = [0, 0];
  for (const [at, id] of samples.entries()) {
    if (callOf.get(id)!.callFrame.functionName === '(idle)') continue;
    all += timeDeltas[at]!;
    if (past.has(id)) own += timeDeltas[at]!;
  }
  return own / all;
}
