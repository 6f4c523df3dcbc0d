/**
 * Measures create, bind, GET and create-to-bound throughput (for individual tasks and for a job's tasks) with
 * 1,000 simulated nodes, over TLS, on the embedded store and on etcd.
 */
import { Job, Task } from '../../api/kinds/resources.ts';
import { objectPath } from '../../client/resource-path.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import {
  boundRate,
  type CpuPerTask,
  containers,
  createRawTasks,
  createScheduled,
  inFlight,
  metered,
  rounds,
  taskCount,
  taskOf,
  warmRounds,
} from '../kit/bound-tasks.ts';
import { BenchCluster, createNodes, parallel, type StoreName } from '../kit/control-plane.ts';
import { requestRate } from '../kit/raw-load.ts';
import { percentile, type Table } from '../kit/table.ts';

const nodeCount = 1000;

interface Figures {
  create: number;
  createP99Ms: number;
  rawCreate: number;
  bind: number;
  get: number;
  rawGet: number;
  firstEndToEnd: number;
  endToEnd: number;
  firstJob: number;
  job: number;
  createCpu: CpuPerTask;
  endToEndCpu: CpuPerTask;
  jobCpu: CpuPerTask;
}

export async function run(): Promise<Table[]> {
  const embedded = await measure('embedded');
  const etcd = await measure('etcd');
  const row = (
    what: string,
    key: Exclude<keyof Figures, 'createCpu' | 'endToEndCpu' | 'jobCpu'>,
  ): (string | number)[] => [what, embedded[key], etcd[key]];
  const rates = {
    title: `API at ${nodeCount} simulated nodes, ${taskCount} tasks, ${inFlight} in flight`,
    columns: ['', 'embedded', 'etcd'],
    rows: [
      row('create, tasks/s, with the SDK', 'create'),
      row('create p99, ms, with the SDK', 'createP99Ms'),
      row('create, tasks/s, responses not parsed', 'rawCreate'),
      row('bind (bulk of 100), tasks/s', 'bind'),
      row('GET one task, /s, with the SDK', 'get'),
      row('GET one task, /s, responses not parsed', 'rawGet'),
      row('create → bound, tasks/s, cold', 'firstEndToEnd'),
      row('create → bound, tasks/s, warm', 'endToEnd'),
      row('create job → all tasks bound, tasks/s, cold', 'firstJob'),
      row('create job → all tasks bound, tasks/s, warm', 'job'),
    ],
    notes: [
      'Load generator, API server, scheduler and store share the cores.',
      `Create → bound uses pre-serialized requests and does not parse responses. Cold: the first round. Warm: the median of ${warmRounds} rounds after one more warm-up round.`,
    ],
  };
  return [rates, cpuTable(embedded, etcd)];
}

function cpuTable(embedded: Figures, etcd: Figures): Table {
  const runs = [embedded, etcd].flatMap(({ createCpu, endToEndCpu, jobCpu }) => [
    createCpu,
    endToEndCpu,
    jobCpu,
  ]);
  const total = (run: CpuPerTask): number => [...run.values()].reduce((sum, ms) => sum + ms, 0);
  return {
    title: 'CPU ms per task by process',
    columns: [
      '',
      ...['embedded', 'etcd'].flatMap((store) => [
        `create, ${store}`,
        `create → bound, ${store}`,
        `job, ${store}`,
      ]),
    ],
    rows: [
      ...[...etcd.jobCpu.keys()].map((process) => [process, ...runs.map((run) => run.get(process) ?? '')]),
      ['all', ...runs.map(total)],
    ],
  };
}

async function measure(store: StoreName): Promise<Figures> {
  const cell = await BenchCluster.start(store);
  try {
    await createNodes(cell.client, nodeCount);
    const latencies: number[] = [];
    await createTasks(cell, 'warm', 500, []);
    const create = await metered(cell, () => createTasks(cell, 'bench', taskCount, latencies));
    const bind = taskCount / (await bindTasks(cell));
    const getSeconds = await parallel(10_000, inFlight, (index) =>
      cell.client.get(Task, { namespace: 'default', name: `bench-${index % taskCount}` }),
    );
    const servers = [await cell.clusterConfig()];
    const rawGet = await requestRate({
      servers,
      request: (index) => ({
        path: objectPath(Task, { namespace: 'default', name: `bench-${index % taskCount}` }),
      }),
      count: 10_000,
      connections: inFlight,
    });
    const rawCreate = await createRawTasks(servers, 'raw', 'nobody');
    cell.startPart('scheduler');
    await sleep(systemClock, 3000);
    const endToEnd = await rounds(cell, (round) => createScheduled(cell, servers, `e2e-${round}`));
    cell.startPart('controllers');
    await sleep(systemClock, 3000);
    const job = await rounds(cell, (round) => runJob(cell, `job-${round}`));
    return {
      create: taskCount / create.result,
      createP99Ms: percentile(latencies, 0.99),
      rawCreate,
      bind,
      get: 10_000 / getSeconds,
      rawGet,
      firstEndToEnd: endToEnd.first.result,
      endToEnd: endToEnd.warm.result,
      firstJob: job.first.result,
      job: job.warm.result,
      createCpu: create.cpu,
      endToEndCpu: endToEnd.warm.cpu,
      jobCpu: job.warm.cpu,
    };
  } finally {
    await cell.stop();
  }
}

function createTasks(
  cell: BenchCluster,
  prefix: string,
  count: number,
  latencies: number[],
): Promise<number> {
  return parallel(count, inFlight, async (index) => {
    const startMs = performance.now();
    await cell.client.create(Task, taskOf(prefix, index, 'nobody'));
    latencies.push(performance.now() - startMs);
  });
}

async function bindTasks(cell: BenchCluster): Promise<number> {
  const scheduler = await cell.clientOf('scheduler');
  const bulk = 100;
  return parallel(taskCount / bulk, 4, async (batch) => {
    const binds = Array.from({ length: bulk }, (_, offset) => {
      const index = batch * bulk + offset;
      return { namespace: 'default', name: `bench-${index}`, node: `sim-${index % nodeCount}` };
    });
    const failed = (await scheduler.commit({ mode: 'Incremental', binds })).find(
      (result) => result !== undefined,
    );
    if (failed) throw failed;
  });
}

/** Creates a job with one round of tasks and returns the tasks bound per second. */
function runJob(cell: BenchCluster, name: string): Promise<number> {
  const template = { metadata: { labels: { app: name } }, spec: { containers } };
  const spec = { type: 'Batch', completions: taskCount, parallelism: taskCount, template } as const;
  return boundRate(cell, name, () =>
    cell.client.create(Job, { metadata: { namespace: 'default', name }, spec }),
  );
}
