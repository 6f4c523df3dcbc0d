/**
 * Runs the same Deployments, Services and Jobs through the whole control plane of Gantry, and then of
 * Kubernetes, each over a new etcd.
 *
 *   npm run bench -- workloads [--deployments 1000] [--jobs 10000] [--nodes 100] [--alone] [--requests]
 *
 * `--alone` leaves Kubernetes out. `--requests` also lists the requests by verb and resource.
 */
import { parseArgs } from 'node:util';
import { nodeLeaseNamespace } from '../../api/kinds/names.ts';
import { Lease, Namespace } from '../../api/kinds/resources.ts';
import type { Client } from '../../client/client.ts';
import type { HttpClient } from '../../client/http-client.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { BenchCluster, createNodes, parallel } from '../kit/control-plane.ts';
import {
  kubernetesApiServer,
  kubernetesControllers,
  kubernetesScheduler,
  startKubernetes,
  startKubernetesControllers,
} from '../kit/kubernetes-programs.ts';
import { isWrite, requestCounts } from '../kit/request-counts.ts';
import type { Table } from '../kit/table.ts';
import { replicas, runDeployments, runJobs, startObserver } from '../kit/workload-lifecycles.ts';

const components = ['API server', 'controllers', 'scheduler', 'etcd'];
const warmUpShare = 0.1;
/** A control plane that uses less CPU time than this in a second has finished its work. Profilers add some. */
const idleCpuMs = process.env['GANTRY_PROFILES'] === undefined ? 80 : 350;

interface System {
  name: string;
  /** The process names, in the order of `components`. */
  processes: readonly string[];
  start(cell: BenchCluster, nodes: number): Promise<{ client: HttpClient; kubelet: Client }>;
}

const gantry: System = {
  name: 'Gantry',
  processes: ['apiserver', 'controllers', 'scheduler', 'etcd-0'],
  async start(cell, nodes) {
    await createNodes(cell.client, nodes);
    // Simulated nodes send no heartbeats, so their leases must outlast the benchmark.
    await parallel(nodes, 32, (index) =>
      cell.client.create(Lease, {
        metadata: { namespace: nodeLeaseNamespace, name: `sim-${index}` },
        spec: { leaseDurationSeconds: 86_400 },
      }),
    );
    cell.startPart('scheduler');
    cell.startPart('controllers');
    // An administrator may not remove a terminating Pod.
    return { client: cell.client, kubelet: await cell.clientOf('controllers') };
  },
};

const kubernetes: System = {
  name: 'Kubernetes',
  processes: [kubernetesApiServer, kubernetesControllers, kubernetesScheduler, 'etcd-0'],
  async start(cell, nodes) {
    const { client } = await startKubernetes(cell);
    await createNodes(client, nodes);
    startKubernetesControllers(cell);
    return { client, kubelet: client };
  },
};

interface Scenario {
  title: string;
  count: number;
  run: typeof runJobs;
}

/** CPU time and requests are per Deployment or Job. */
interface Figures {
  system: string;
  cpuMs: number[];
  requests: Map<string, number>;
  seconds: number;
}

export async function run(args: string[]): Promise<Table[]> {
  const { values } = parseArgs({
    args,
    options: {
      deployments: { type: 'string', default: '1000' },
      jobs: { type: 'string', default: '10000' },
      nodes: { type: 'string', default: '100' },
      alone: { type: 'boolean' },
      requests: { type: 'boolean' },
    },
  });
  const size = (flag: 'deployments' | 'jobs' | 'nodes'): number => {
    if (!/^\d+$/.test(values[flag]))
      throw new Error(`--${flag} must be a whole number, not "${values[flag]}"`);
    return Number(values[flag]);
  };
  const scenarios: Scenario[] = [
    {
      title: `Deployments of ${replicas} Pods, with a Service each: created, rolled and deleted`,
      count: size('deployments'),
      run: runDeployments,
    },
    { title: 'Jobs of one Pod: created and completed', count: size('jobs'), run: runJobs },
  ].filter(({ count }) => count > 0);
  const results: Figures[][] = [];
  for (const system of values.alone ? [gantry] : [gantry, kubernetes])
    results.push(await measure(system, scenarios, size('nodes')));
  return scenarios.flatMap((scenario, at) => {
    const figures = results.map((ofSystem) => ofSystem[at]!);
    return [costTable(scenario, figures), ...(values.requests ? figures.map(requestTable) : [])];
  });
}

async function measure(system: System, scenarios: readonly Scenario[], nodes: number): Promise<Figures[]> {
  const cell = await BenchCluster.start('etcd');
  try {
    const { client, kubelet } = await system.start(cell, nodes);
    const observer = await startObserver(kubelet);
    let rounds = 0;
    const round = async ({ title, run, count }: Scenario): Promise<Figures> => {
      const namespace = `round-${rounds++}`;
      await client.create(Namespace, { metadata: { name: namespace } });
      const before = { requests: await requestCounts(client), cpuMs: cpuMsOf(cell, system) };
      const startMs = performance.now();
      await run(observer, { client, namespace, count });
      const seconds = (performance.now() - startMs) / 1000;
      await untilIdle(cell, system);
      const cpuMs = cpuMsOf(cell, system).map((ms, at) => (ms - before.cpuMs[at]!) / count);
      const requests = await requestCounts(client);
      for (const [key, total] of requests)
        requests.set(key, (total - (before.requests.get(key) ?? 0)) / count);
      console.error(`${system.name}, ${count} ${title}: ${sum(cpuMs).toFixed(1)} ms each`);
      return { system: system.name, cpuMs, requests, seconds };
    };
    const figures: Figures[] = [];
    for (const scenario of scenarios) {
      await round({ ...scenario, count: Math.ceil(scenario.count * warmUpShare) });
      figures.push(await round(scenario));
    }
    await observer.stop();
    client.close();
    return figures;
  } finally {
    await cell.stop();
  }
}

function cpuMsOf(cell: BenchCluster, { processes }: System): number[] {
  const all = cell.cpuMs();
  return processes.map((name) => all.get(name) ?? 0);
}

/** Waits up to 30 seconds for deferred work, such as writing events, so that it is counted too. */
async function untilIdle(cell: BenchCluster, system: System): Promise<void> {
  for (let seconds = 0; seconds < 30; seconds++) {
    const before = sum(cpuMsOf(cell, system));
    await sleep(systemClock, 1000);
    if (sum(cpuMsOf(cell, system)) - before < idleCpuMs) return;
  }
}

function costTable({ title, count }: Scenario, figures: readonly Figures[]): Table {
  const row = (what: string, read: (figures: Figures) => number): (string | number)[] => {
    const [ours = 0, theirs] = figures.map(read);
    return theirs === undefined ? [what, ours] : [what, ours, theirs, `${(theirs / ours).toFixed(1)} ×`];
  };
  return {
    title: `${count.toLocaleString('en-US')} ${title}`,
    columns: ['', ...figures.map(({ system }) => system), ...(figures.length > 1 ? [''] : [])],
    rows: [
      row('CPU time for each, ms', ({ cpuMs }) => sum(cpuMs)),
      ...components.map((name, at) => row(`  ${name}`, ({ cpuMs }) => cpuMs[at]!)),
      row('requests for each', ({ requests }) => sum([...requests.values()])),
      row('  writes', ({ requests }) => sum([...requests].map(([key, each]) => (isWrite(key) ? each : 0)))),
      row('wall time, s', ({ seconds }) => seconds),
    ],
    notes: [
      'One round after a warm-up round of a tenth of the size. Each operation of a transaction counts as a request.',
      "The simulated kubelet's requests are counted, but not its own CPU time.",
    ],
  };
}

function requestTable({ system, requests }: Figures): Table {
  return {
    title: `Requests to ${system}`,
    columns: ['verb, resource and status', 'for each'],
    rows: [...requests].filter(([, each]) => each >= 0.05).sort(([, left], [, right]) => right - left),
  };
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
