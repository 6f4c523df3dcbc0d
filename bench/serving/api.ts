/**
 * Measures create, bind, GET and create-to-bound throughput (for individual tasks and for a job's tasks) with
 * 1,000 simulated nodes, over TLS, on the embedded store and on etcd.
 */
import { Deployment, Job, Task } from '../../api/kinds/resources.ts';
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
  deployment: number;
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
      row('create Deployment → all Pods bound, Pods/s', 'deployment'),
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
  const cluster = await BenchCluster.start(store);
  try {
    await createNodes(cluster.client, nodeCount);
    const latencies: number[] = [];
    await createTasks(cluster, 'warm', 500, []);
    const create = await metered(cluster, () => createTasks(cluster, 'bench', taskCount, latencies));
    const bind = taskCount / (await bindTasks(cluster));
    const getSeconds = await parallel(10_000, inFlight, (index) =>
      cluster.client.get(Task, { namespace: 'default', name: `bench-${index % taskCount}` }),
    );
    const servers = [await cluster.clusterConfig()];
    const rawGet = await requestRate({
      servers,
      request: (index) => ({
        path: objectPath(Task, { namespace: 'default', name: `bench-${index % taskCount}` }),
      }),
      count: 10_000,
      connections: inFlight,
    });
    const rawCreate = await createRawTasks(servers, 'raw', 'nobody');
    cluster.startPart('scheduler');
    await sleep(systemClock, 3000);
    const endToEnd = await rounds(cluster, (round) => createScheduled(cluster, servers, `e2e-${round}`));
    cluster.startPart('controllers');
    await sleep(systemClock, 3000);
    const job = await rounds(cluster, (round) => runJob(cluster, `job-${round}`));
    const deployment = await runDeployment(cluster, 'deployment');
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
      deployment,
      createCpu: create.cpu,
      endToEndCpu: endToEnd.warm.cpu,
      jobCpu: job.warm.cpu,
    };
  } finally {
    await cluster.stop();
  }
}

function createTasks(
  cluster: BenchCluster,
  prefix: string,
  count: number,
  latencies: number[],
): Promise<number> {
  return parallel(count, inFlight, async (index) => {
    const startMs = performance.now();
    await cluster.client.create(Task, taskOf(prefix, index, 'nobody'));
    latencies.push(performance.now() - startMs);
  });
}

async function bindTasks(cluster: BenchCluster): Promise<number> {
  const scheduler = await cluster.clientOf('scheduler');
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
function runJob(cluster: BenchCluster, name: string): Promise<number> {
  const template = { metadata: { labels: { app: name } }, spec: { containers } };
  const spec = { type: 'Batch', completions: taskCount, parallelism: taskCount, template } as const;
  return boundRate(cluster, name, () =>
    cluster.client.create(Job, { metadata: { namespace: 'default', name }, spec }),
  );
}

/** Creates a Deployment with one round of Pods and returns the Pods bound per second. */
function runDeployment(cluster: BenchCluster, name: string): Promise<number> {
  const labels = { app: name };
  const template = { metadata: { labels }, spec: { containers } };
  const spec = { replicas: taskCount, selector: { matchLabels: labels }, template };
  return boundRate(cluster, name, () =>
    cluster.client.create(Deployment, { metadata: { namespace: 'default', name }, spec }),
  );
}
