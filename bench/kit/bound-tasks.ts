/**
 * Shared benchmark code that creates and binds tasks in repeated rounds and measures the CPU time of each
 * process.
 */
import { Task } from '../../api/kinds/resources.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import type { Draft } from '../../client/client.ts';
import type { HttpClient } from '../../client/http-client.ts';
import { collectionPath, withQuery } from '../../client/resource-path.ts';
import type { BenchCluster } from './control-plane.ts';
import { requestRate } from './raw-load.ts';

/** The number of tasks per round. */
export const taskCount = 3000;
export const inFlight = 64;
/**
 * The number of measured rounds after warm-up. Because of JIT compilation, the first few thousand tasks cost
 * twice as much CPU as later ones. So the first round and the median of the warm rounds are reported
 * separately.
 */
export const warmRounds = 3;

/** CPU milliseconds per task, by process. On a busy machine this is more reliable than wall-clock time. */
export type CpuPerTask = ReadonlyMap<string, number>;

export interface Measured {
  result: number;
  cpu: CpuPerTask;
}

/**
 * Returns the results of the first (cold) round and of the median warm round. One warm-up round runs in between.
 */
export async function rounds(
  cluster: BenchCluster,
  work: (round: number) => Promise<number>,
): Promise<{ first: Measured; warm: Measured }> {
  let round = 0;
  const first = await metered(cluster, () => work(round++));
  await work(round++);
  const warm: Measured[] = [];
  while (warm.length < warmRounds) warm.push(await metered(cluster, () => work(round++)));
  warm.sort((left, right) => left.result - right.result);
  return { first, warm: warm[Math.floor(warmRounds / 2)]! };
}

/** Runs `work`, which processes `taskCount` tasks, and returns its result and the CPU time per task. */
export async function metered(cluster: BenchCluster, work: () => Promise<number>): Promise<Measured> {
  const before = cluster.cpuMs();
  const result = await work();
  const cpu = [...cluster.cpuMs()].map(
    ([component, ms]) => [component, (ms - (before.get(component) ?? 0)) / taskCount] as const,
  );
  return { result, cpu: new Map(cpu) };
}

/** The pod size that scheduler_perf uses: 100m CPU and 500Mi of memory. */
export const containers = [
  { name: 'main', image: 'pause', resources: { requests: { cpu: '100m', memory: '500Mi' } } },
];

export function taskOf(prefix: string, index: number, schedulerName: string): Draft<Task> {
  return {
    metadata: { namespace: 'default', name: `${prefix}-${index}`, labels: { app: prefix } },
    spec: { schedulerName, containers },
  };
}

/**
 * Creates one round of tasks with pre-serialized requests, without parsing the responses. Returns tasks per
 * second.
 */
export function createRawTasks(
  servers: readonly ClusterConfig[],
  prefix: string,
  schedulerName: string,
): Promise<number> {
  const { apiVersion, kind } = Task;
  return requestRate({
    servers,
    request: (index) => ({
      path: collectionPath(Task, 'default'),
      body: { apiVersion, kind, ...taskOf(prefix, index, schedulerName) },
    }),
    count: taskCount,
    connections: inFlight,
  });
}

/**
 * Creates one round of tasks through these servers and waits for the scheduler to bind them. Returns tasks
 * per second.
 */
export function createScheduled(
  cluster: BenchCluster,
  servers: readonly ClusterConfig[],
  app: string,
): Promise<number> {
  return boundRate(cluster, app, () => createRawTasks(servers, app, 'default-scheduler'));
}

/**
 * Returns tasks per second, from the start of `create` until a watch has seen the whole round
 * bound. `app` is the value of their `app` label.
 */
export async function boundRate(
  { client }: { client: HttpClient },
  app: string,
  create: () => Promise<unknown>,
): Promise<number> {
  const path = collectionPath(Task, 'default');
  const startMs = performance.now();
  await Promise.all([allBound(client, { path, app, count: taskCount }), create()]);
  return taskCount / ((performance.now() - startMs) / 1000);
}

interface AwaitedTasks {
  /** The path of the collection. */
  path: string;
  app: string;
  count: number;
  /** A version from before their creation, which saves the server a scan of the existing tasks. */
  resourceVersion?: string;
}

/** Resolves when a watch has seen `count` bound tasks (or pods) with this `app` label. */
export async function allBound(
  client: HttpClient,
  { path, app, count, resourceVersion }: AwaitedTasks,
): Promise<void> {
  const query = { watch: true, labelSelector: `app=${app}`, fieldSelector: 'spec.nodeName!=' };
  const timeoutMs = Math.max(180_000, 30 * count);
  const signal = AbortSignal.timeout(timeoutMs);
  let watch = withQuery(path, { ...query, resourceVersion });
  while (!(await linesArrived(client.stream(watch, signal), count))) {
    if (signal.aborted)
      throw new Error(`not all ${count} objects of ${path} were bound within ${timeoutMs / 1000} s`);
    // Kubernetes closes the watch of a slow client. The new one starts with all pods that are already bound.
    watch = withQuery(path, query);
  }
}

/**
 * Returns whether `count` lines arrived before the stream closed. Each task produces one watch event, because
 * it does not change after it is bound.
 */
export async function linesArrived(chunks: AsyncIterable<Buffer>, count: number): Promise<boolean> {
  let lines = 0;
  for await (const chunk of chunks) {
    for (let at = chunk.indexOf('\n'); at >= 0; at = chunk.indexOf('\n', at + 1)) lines++;
    if (lines >= count) return true;
  }
  return false;
}
