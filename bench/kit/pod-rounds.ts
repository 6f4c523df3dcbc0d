/**
 * Runs the same load on several contenders, in alternating rounds. A round creates Pods, waits until they are
 * bound, and reads them. It ends only when the contender has finished its deferred writes, so that these do not
 * slow down the next one.
 */
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import { connect, type HttpClient } from '../../client/http-client.ts';
import { withQuery } from '../../client/resource-path.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { allBound, containers, inFlight } from './bound-tasks.ts';
import type { Contender } from './contenders.ts';
import { type BenchCluster, createNodes } from './control-plane.ts';
import { prepareLoad, requestRate } from './raw-load.ts';
import { UsageError } from './usage-error.ts';

const path = '/api/v1/namespaces/default/pods';
/** A node of `createNodes` has 4 CPUs, and `containers` requests 100m. */
const podsPerNode = 40;
const maxDeferredSeconds = 60;

/** The options for `parseArgs`. Pods and GETs are per round, and one warm-up round precedes the others. */
export const sizeFlags = {
  nodes: { type: 'string', default: '1000' },
  pods: { type: 'string', default: '3000' },
  gets: { type: 'string', default: '10000' },
  rounds: { type: 'string', default: '3' },
} as const;

export type Sizes = Record<keyof typeof sizeFlags, number>;

export function parseSizes(values: Record<keyof Sizes, string>): Sizes {
  const count = (flag: keyof Sizes): number => {
    if (/^[1-9]\d*$/.test(values[flag])) return Number(values[flag]);
    throw new UsageError(`--${flag} must be a positive integer, not "${values[flag]}"`);
  };
  const sizes = { nodes: count('nodes'), pods: count('pods'), gets: count('gets'), rounds: count('rounds') };
  const needed = Math.ceil((sizes.pods * (sizes.rounds + 1)) / podsPerNode);
  if (sizes.nodes < needed)
    throw new UsageError(`the Pods of all rounds do not fit on ${sizes.nodes} nodes; use --nodes ${needed}`);
  return sizes;
}

/** CPU time in ms per Pod. `total` excludes the load generator. */
type CpuTime = Record<'apiServer' | 'scheduler' | 'etcd' | 'total' | 'load', number>;

export interface Round {
  boundPerSecond: number;
  cpuUntilBound: CpuTime;
  /** Includes the writes that follow the last bind, such as Events. */
  cpuUntilIdle: CpuTime;
  getsPerSecond: number;
  /** The API server's resident memory after the last GET. */
  residentBytes: number;
}

export interface Result {
  name: string;
  rounds: Round[];
}

interface Running extends Contender, Result {
  cluster: BenchCluster;
  config: ClusterConfig;
  client: HttpClient;
}

/** Returns the measured rounds of each contender. Reports its progress on stderr. */
export async function runRounds(contenders: readonly Contender[], sizes: Sizes): Promise<Result[]> {
  const clusters: BenchCluster[] = [];
  const running: Running[] = [];
  try {
    for (const contender of contenders) {
      const cluster = await contender.startCluster();
      clusters.push(cluster);
      const config = await contender.startComponents(cluster);
      const client = connect(config);
      running.push({ ...contender, cluster, config, client, rounds: [] });
      await createNodes(client, sizes.nodes);
    }
    for (let index = 0; index <= sizes.rounds; index++)
      for (const contender of running) {
        const round = await runRound(contender, `round-${index}`, sizes);
        if (index > 0) contender.rounds.push(round);
        const title = index > 0 ? `round ${index}` : 'warm-up';
        console.error(`${title}, ${contender.name}: ${Math.round(round.boundPerSecond)} Pods per second`);
      }
    return running;
  } finally {
    for (const { client } of running) client.close();
    await Promise.all(clusters.map((cluster) => cluster.stop()));
  }
}

async function runRound(contender: Running, app: string, { pods, gets }: Sizes): Promise<Round> {
  const { cluster, client, config, processes } = contender;
  const target = { servers: [config], connections: inFlight };
  const create = await prepareLoad({
    ...target,
    count: pods,
    request: (index) => ({ path, body: podOf(app, index) }),
  });
  const resourceVersion = await currentVersion(client, path);
  const cpuSoFar = meterCpu(contender, pods);
  const startMs = performance.now();
  await Promise.all([allBound(client, { path, app, count: pods, resourceVersion }), create()]);
  const boundPerSecond = pods / ((performance.now() - startMs) / 1000);
  const cpuUntilBound = cpuSoFar();
  await waitForDeferredWrites(contender);
  const cpuUntilIdle = cpuSoFar();
  const getsPerSecond = await requestRate({
    ...target,
    count: gets,
    request: (index) => ({ path: `${path}/${app}-${index % pods}` }),
  });
  const residentBytes = cluster.apiServerBytes(processes.apiServer);
  return { boundPerSecond, cpuUntilBound, cpuUntilIdle, getsPerSecond, residentBytes };
}

export function podOf(app: string, index: number): object {
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: `${app}-${index}`, labels: { app } },
    spec: { containers },
  };
}

function meterCpu({ cluster, processes }: Running, pods: number): () => CpuTime {
  const before = cluster.cpuMs();
  return () => {
    const now = cluster.cpuMs();
    const used = (name: string): number => (now.get(name)! - before.get(name)!) / pods;
    const [apiServer, scheduler, etcd] = [
      used(processes.apiServer),
      processes.scheduler ? used(processes.scheduler) : 0,
      used('etcd-0'),
    ];
    return { apiServer, scheduler, etcd, total: apiServer + scheduler + etcd, load: used('load') };
  };
}

/** Waits for a second in which the store's revision does not change. */
async function waitForDeferredWrites({ client, name }: Running): Promise<void> {
  let previous = '';
  for (let seconds = 0; seconds < maxDeferredSeconds; seconds++) {
    const version = await currentVersion(client, '/api/v1/namespaces');
    if (version === previous) return;
    previous = version;
    await sleep(systemClock, 1000);
  }
  console.error(`${name} still writes after ${maxDeferredSeconds} s, which may distort the results`);
}

export async function currentVersion(client: HttpClient, collection: string): Promise<string> {
  const list = await client.raw(withQuery(collection, { limit: 1 }));
  return (list as { metadata: { resourceVersion: string } }).metadata.resourceVersion;
}
