/**
 * Measures the duration and size of a list of 10,000 tasks, and create latency at 100 requests per second
 * with those tasks stored.
 */
import { Task } from '../../api/kinds/resources.ts';
import { BenchCluster, createNodes, parallel, type StoreName } from '../kit/control-plane.ts';
import { paced } from '../kit/pace.ts';
import { percentile, type Table } from '../kit/table.ts';

const taskCount = 10_000;
const nodeCount = 1000;
const seconds = 5;
const inFlight = 64;

type Figures = Map<string, string | number>;

export async function run(): Promise<Table> {
  const embedded = await measure('embedded');
  const etcd = await measure('etcd');
  return {
    title: `Lists: ${taskCount} tasks, ${nodeCount} nodes`,
    columns: ['', 'embedded', 'etcd'],
    rows: [...embedded].map(([what, figure]) => [what, figure, etcd.get(what) ?? '']),
  };
}

async function measure(store: StoreName): Promise<Figures> {
  const cell = await BenchCluster.start(store);
  try {
    const figures: Figures = new Map();
    await createNodes(cell.client, nodeCount);
    const createSeconds = await parallel(taskCount, inFlight, (index) => createTask(cell, `bulk-${index}`));
    figures.set('create, tasks/s (64 in flight)', taskCount / createSeconds);
    figures.set(`API server resident at ${taskCount} tasks, MiB`, cell.apiServerBytes() / 2 ** 20);
    await measureLists(cell, figures);
    await measureCreates(cell, figures);
    return figures;
  } finally {
    await cell.stop();
  }
}

function createTask(cell: BenchCluster, name: string): Promise<unknown> {
  const resources = { requests: { cpu: '100m', memory: '500Mi' } };
  return cell.client.create(Task, {
    metadata: { namespace: 'default', name, labels: { app: 'bench' } },
    spec: { schedulerName: 'nobody', containers: [{ name: 'main', image: 'pause', resources }] },
  });
}

const tasksPath = '/apis/gantry.dev/v1/namespaces/default/tasks';

async function measureLists(cell: BenchCluster, figures: Figures): Promise<void> {
  const table = 'application/json;as=Table;v=v1;g=meta.k8s.io';
  const timed = async (path: string, accept?: string): Promise<{ took: number; bytes: number }> => {
    const startMs = performance.now();
    let bytes = 0;
    for await (const chunk of cell.client.stream(path, undefined, accept)) bytes += chunk.length;
    return { took: (performance.now() - startMs) / 1000, bytes };
  };
  await timed(tasksPath);
  const whole = await timed(tasksPath);
  figures.set(`list of ${taskCount} tasks, s`, whole.took);
  figures.set('… MB', whole.bytes / 1e6);
  figures.set('… as a table, s', (await timed(tasksPath, table)).took);
  figures.set('… with a label selector, s', (await timed(`${tasksPath}?labelSelector=app%3Dbench`)).took);
  const startMs = performance.now();
  let after: string | undefined;
  do {
    const page = await cell.client.list(Task, {
      namespace: 'default',
      limit: 500,
      ...(after ? { continue: after } : {}),
    });
    after = page.metadata.continue;
  } while (after);
  figures.set('… in pages of 500, parsed, s', (performance.now() - startMs) / 1000);
}

async function measureCreates(cell: BenchCluster, figures: Figures): Promise<void> {
  const latencies: number[] = [];
  await paced({ perSecond: 100, seconds, inFlight }, async (index) => {
    const startMs = performance.now();
    await createTask(cell, `paced-${index}`);
    latencies.push(performance.now() - startMs);
  });
  figures.set('create at 100/s, p50 ms', percentile(latencies, 0.5));
  figures.set('create at 100/s, p99 ms', percentile(latencies, 0.99));
}
