/**
 * Runs the same Pods through Gantry and through kube-apiserver and kube-scheduler, on one etcd, in
 * alternating rounds. Also compares a Deployment with a Job of the same size. Requires kube-apiserver and
 * kube-scheduler.
 */
import { names } from '../../api/kinds/names.ts';
import { Deployment, Job, resource } from '../../api/kinds/resources.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import type { HttpClient } from '../../client/http-client.ts';
import { collectionPath } from '../../client/resource-path.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { boundRate, containers, inFlight, metered, taskCount, warmRounds } from '../kit/bound-tasks.ts';
import { BenchCluster, createNodes } from '../kit/control-plane.ts';
import { kubernetesApiServer, kubernetesScheduler, startKubernetes } from '../kit/kubernetes-programs.ts';
import { requestRate } from '../kit/raw-load.ts';
import type { Table } from '../kit/table.ts';

const nodeCount = 1000;
const getCount = 10_000;
const Pod = resource<KubeObject>(names.Pod);
const path = collectionPath(Pod, 'default');

interface Contender {
  client: HttpClient;
  config: ClusterConfig;
  /**
   * The names of this system's processes. The shared etcd's CPU time is attributed to the system being
   * measured in that round.
   */
  parts: readonly string[];
  apiServer: string;
}

interface Figures {
  bound: number;
  cpuMs: number;
  get: number;
}

export async function run(): Promise<Table[]> {
  const cell = await BenchCluster.start('etcd');
  try {
    const config = await cell.clusterConfig();
    const kubernetes = await startKubernetes(cell);
    const contenders: Contender[] = [
      { client: cell.client, config, parts: ['apiserver', 'scheduler'], apiServer: 'apiserver' },
      {
        ...kubernetes,
        parts: [kubernetesApiServer, kubernetesScheduler],
        apiServer: kubernetesApiServer,
      },
    ];
    for (const { client } of contenders) await createNodes(client, nodeCount);
    cell.startPart('scheduler');
    await sleep(systemClock, 5000);
    const figures = await inTurn(cell, contenders);
    const resident = contenders.map(({ apiServer }) => cell.apiServerBytes(apiServer) / 2 ** 20);
    kubernetes.client.close();
    return [peerTable(figures, resident), await workloads(cell)];
  } finally {
    await cell.stop();
  }
}

/** Returns the median results for each system, after one warm-up round. */
async function inTurn(cell: BenchCluster, contenders: readonly Contender[]): Promise<Figures[]> {
  const measured: Figures[][] = contenders.map(() => []);
  for (let round = 0; round <= warmRounds; round++) {
    for (const [at, contender] of contenders.entries()) {
      const figures = await measure(cell, contender, `round-${round}`);
      if (round > 0) measured[at]?.push(figures);
    }
  }
  return measured.map((ofOne) => ({
    bound: median(ofOne.map(({ bound }) => bound)),
    cpuMs: median(ofOne.map(({ cpuMs }) => cpuMs)),
    get: median(ofOne.map(({ get }) => get)),
  }));
}

async function measure(
  cell: BenchCluster,
  { client, config, parts }: Contender,
  app: string,
): Promise<Figures> {
  const create = () =>
    requestRate({
      servers: [config],
      request: (index) => ({
        path,
        body: {
          apiVersion: 'v1',
          kind: 'Pod',
          metadata: { name: `${app}-${index}`, labels: { app } },
          spec: { containers },
        },
      }),
      count: taskCount,
      connections: inFlight,
    });
  const { result: bound, cpu } = await metered(cell, () => boundRate({ client }, app, create, Pod));
  const get = await requestRate({
    servers: [config],
    request: (index) => ({ path: `${path}/${app}-${index % taskCount}` }),
    count: getCount,
    connections: inFlight,
  });
  return { bound, get, cpuMs: [...parts, 'etcd-0'].reduce((sum, part) => sum + (cpu.get(part) ?? 0), 0) };
}

function peerTable([ours, theirs]: readonly Figures[], resident: readonly number[]): Table {
  const row = (what: string, one = 0, other = 0, ratio = one / other) => [
    what,
    one,
    other,
    `${ratio.toFixed(1)} ×`,
  ];
  return {
    title: `${taskCount.toLocaleString('en-US')} identical Pods on ${nodeCount} nodes, with a shared etcd, in alternating rounds`,
    columns: ['', 'Gantry', 'Kubernetes', ''],
    rows: [
      row('create → bound, pods/s', ours?.bound, theirs?.bound),
      row('GET, /s', ours?.get, theirs?.get),
      row('CPU time per pod, ms', ours?.cpuMs, theirs?.cpuMs, (theirs?.cpuMs ?? 0) / (ours?.cpuMs ?? 1)),
      row('API server resident memory, MiB', ...resident, (resident[1] ?? 0) / (resident[0] ?? 1)),
    ],
    notes: [
      `Medians of ${warmRounds} rounds after one warm-up round. Responses are not parsed, and all processes share the cores.`,
    ],
  };
}

/** Compares the create-to-bound rate of a Deployment with that of a Job with the same number of replicas. */
async function workloads(cell: BenchCluster): Promise<Table> {
  cell.startPart('controllers');
  await sleep(systemClock, 3000);
  const rates = { job: [] as number[], deployment: [] as number[] };
  for (let round = 0; round <= warmRounds; round++) {
    const job = await ofJob(cell, `job-${round}`);
    const deployment = await ofDeployment(cell, `deployment-${round}`);
    if (round === 0) continue;
    rates.job.push(job);
    rates.deployment.push(deployment);
  }
  const [job, deployment] = [median(rates.job), median(rates.deployment)];
  return {
    title: `${taskCount.toLocaleString('en-US')} pods from one object → all bound`,
    columns: ['', 'pods/s', 'relative to Job'],
    rows: [
      ['a Job', job, ''],
      ['a Deployment', deployment, `${Math.round((100 * deployment) / job)} %`],
    ],
  };
}

function ofJob(cell: BenchCluster, name: string): Promise<number> {
  const template = { metadata: { labels: { app: name } }, spec: { containers } };
  const spec = { type: 'Service', replicas: taskCount, template } as const;
  return boundRate(cell, name, () =>
    cell.client.create(Job, { metadata: { namespace: 'default', name }, spec }),
  );
}

function ofDeployment(cell: BenchCluster, name: string): Promise<number> {
  const labels = { app: name };
  const template = { metadata: { labels }, spec: { containers } };
  const spec = { replicas: taskCount, selector: { matchLabels: labels }, template };
  return boundRate(cell, name, () =>
    cell.client.create(Deployment, { metadata: { namespace: 'default', name }, spec }),
  );
}

function median(values: readonly number[]): number {
  return [...values].sort((left, right) => left - right)[Math.floor(values.length / 2)] ?? Number.NaN;
}
