/**
 * Measures how many Pods are created and bound per second with several API servers on one etcd, and the CPU time
 * of each process. On a machine with few cores, more servers cannot be faster, so it also extrapolates.
 *
 *   npm run bench -- api-servers [--servers 1,2,3,5] [--nodes 1000]
 */
import { parseArgs } from 'node:util';
import { Pod } from '../../api/kinds/resources.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import { collectionPath } from '../../client/resource-path.ts';
import {
  boundRate,
  type CpuPerTask,
  containers,
  inFlight,
  type Measured,
  rounds,
  taskCount,
  warmRounds,
} from '../kit/bound-tasks.ts';
import { BenchCluster, createNodes } from '../kit/control-plane.ts';
import { requestRate } from '../kit/raw-load.ts';
import type { Table } from '../kit/table.ts';

const coreCounts = [2, 4, 8];
const podsPerNode = 40;

export async function run(args: string[]): Promise<Table[]> {
  const options = {
    servers: { type: 'string', default: '1,2,3,5' },
    nodes: { type: 'string', default: '1000' },
  } as const;
  const { values } = parseArgs({ args, options });
  const counts = values.servers.split(',').map(Number);
  if (!counts.every((count) => Number.isInteger(count) && count > 0))
    throw new Error(`--servers must list positive integers, such as 1,2,3, not ${values.servers}`);
  const needed = ((1 + Math.max(...counts) + warmRounds) * taskCount) / podsPerNode;
  if (!(Number(values.nodes) >= needed))
    throw new Error(`--nodes must be at least ${needed} for all Pods to fit, not ${values.nodes}`);
  const results: (Measured & { servers: number })[] = [];
  for (const servers of counts) results.push({ servers, ...(await measure(servers, Number(values.nodes))) });
  return [
    {
      title: `Measured: Pods created and bound on ${values.nodes} simulated nodes, and CPU ms per Pod`,
      columns: [
        'API servers',
        'Pods/s',
        'all processes',
        'etcd',
        'scheduler',
        "scheduler's API server",
        'busiest other API server',
      ],
      rows: results.map(({ servers, result, cpu }) => [servers, result, totalMs(cpu), ...processesMs(cpu)]),
      notes: [
        'With several API servers, one serves the scheduler and the watch, and the others create the Pods.',
      ],
    },
    {
      title: 'Extrapolated, not measured: the most Pods per second that these CPU times allow',
      columns: ['API servers', ...coreCounts.map((cores) => `${cores} cores`)],
      rows: results.map(({ servers, cpu }) => [
        servers,
        ...coreCounts.map((cores) => 1000 / Math.max(totalMs(cpu) / cores, ...processesMs(cpu))),
      ]),
      notes: [
        'Assumes the same CPU time per Pod, at most one core per process, clients on other machines, and no disk limit.',
      ],
    },
  ];
}

function totalMs(cpu: CpuPerTask): number {
  return [...cpu].reduce((sum, [part, ms]) => (part === 'load' ? sum : sum + ms), 0);
}

function processesMs(cpu: CpuPerTask): number[] {
  const others = [...cpu].filter(([part]) => part.startsWith('apiserver-')).map(([, ms]) => ms);
  return [...['etcd-0', 'scheduler', 'apiserver'].map((part) => cpu.get(part) ?? 0), Math.max(0, ...others)];
}

async function measure(serverCount: number, nodes: number): Promise<Measured> {
  const cell = await BenchCluster.start('etcd');
  try {
    await createNodes(cell.client, nodes);
    cell.startPart('scheduler');
    const others = [];
    while (others.length < serverCount - 1) others.push(await cell.addApiServer());
    const creating = others.length > 0 ? others : [await cell.clusterConfig()];
    const work = (round: number): Promise<number> =>
      boundRate(cell, `round-${round}`, () => createPods(creating, `round-${round}`), Pod);
    // Each API server needs its own JIT warm-up, but handles only a share of the Pods.
    return (await rounds(cell, work, serverCount)).warm;
  } finally {
    await cell.stop();
  }
}

function createPods(servers: readonly ClusterConfig[], app: string): Promise<number> {
  const { apiVersion, kind } = Pod;
  return requestRate({
    servers,
    request: (index) => ({
      path: collectionPath(Pod, 'default'),
      body: {
        apiVersion,
        kind,
        metadata: { name: `${app}-${index}`, labels: { app } },
        spec: { containers },
      },
    }),
    count: taskCount,
    connections: inFlight,
  });
}
