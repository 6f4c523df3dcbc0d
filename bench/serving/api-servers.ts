/**
 * Creates and binds Pods through one API server with several processes, and measures the CPU time of each thread. On a
 * machine with few cores, more processes cannot be faster, so it also extrapolates.
 *
 *   npm run bench -- api-servers [--processes 1,6] [--pods 12000]
 */
import { parseArgs } from 'node:util';
import { Namespace } from '../../api/kinds/resources.ts';
import { systemClock } from '../../lib/clock.ts';
import { poll } from '../../lib/poll.ts';
import { inFlight } from '../kit/bound-tasks.ts';
import { componentTitles, installedGantry, type RunningSystem } from '../kit/installed-systems.ts';
import { childrenOf, cpuSeconds, mainThreadSeconds } from '../kit/process-usage.ts';
import { runPods, untilIdle } from '../kit/sustained-pods.ts';
import type { Table } from '../kit/table.ts';

const coreCounts = [2, 4, 8];
const nodes = 1000;
const warmUpPods = 6000;
/** The warm-up and the measured round must both fit on the nodes. */
const maxPods = 19_000;

/** CPU times are in ms per Pod. */
interface Figures {
  processes: number;
  podsPerSecond: number;
  allMs: number;
  apiThreadsMs: number[];
  /** The main threads of the controllers and the scheduler, and all threads of etcd. */
  othersMs: number[];
}

export async function run(args: string[]): Promise<Table[]> {
  const options = {
    processes: { type: 'string', default: '1,6' },
    pods: { type: 'string', default: '12000' },
  } as const;
  const { values } = parseArgs({ args, options });
  const pods = Number(values.pods);
  if (!/^[1-9]\d*(,[1-9]\d*)*$/.test(values.processes))
    throw new Error(`--processes must list positive integers, such as 1,2,3, not ${values.processes}`);
  if (!(Number.isInteger(pods) && pods > 0 && pods <= maxPods))
    throw new Error(`--pods must be an integer from 1 to ${maxPods}, not ${values.pods}`);
  const results: Figures[] = [];
  for (const processes of values.processes.split(',').map(Number)) {
    const gantry = installedGantry(['--apiserver-flag', `processes=${processes}`]);
    results.push(await gantry.use(nodes, (system) => measure(system, processes, pods)));
  }
  return [
    {
      title: `Measured: Pods created and bound on ${nodes} simulated nodes, and CPU ms per Pod`,
      columns: ['processes', 'Pods/s', 'all threads', ...componentTitles],
      rows: results.map(({ processes, podsPerSecond, allMs, apiThreadsMs, othersMs }) => [
        processes,
        podsPerSecond,
        allMs,
        apiThreadsMs.map((ms) => ms.toFixed(2)).join(' '),
        ...othersMs,
      ]),
      notes: ["The components' columns show main threads, except that of etcd."],
    },
    {
      title: 'Extrapolated, not measured: the most Pods per second that these CPU times allow',
      columns: ['processes', ...coreCounts.map((cores) => `${cores} cores`)],
      rows: results.map(({ processes, allMs, apiThreadsMs, othersMs }) => [
        processes,
        ...coreCounts.map((cores) => 1000 / Math.max(allMs / cores, ...apiThreadsMs, ...othersMs)),
      ]),
      notes: ['Assumes the same CPU time per Pod and thread, clients on other machines, and no disk limit.'],
    },
  ];
}

async function measure(system: RunningSystem, processes: number, count: number): Promise<Figures> {
  const { client, pids } = system;
  const [primary = 0, controllers = 0, scheduler = 0, etcd] = pids;
  const polling = { clock: systemClock, intervalMs: 500, timeoutMs: 120_000 };
  if (!(await poll(() => childrenOf(primary).length === processes - 1, polling)))
    throw new Error(`the API server did not start ${processes - 1} workers`);
  const workers = childrenOf(primary);
  const round = async (namespace: string, pods: number): Promise<number> => {
    await client.create(Namespace, { metadata: { name: namespace } });
    const startMs = performance.now();
    await runPods(system, { client, namespace, count: pods }, processes * inFlight);
    const rate = (1000 * pods) / (performance.now() - startMs);
    await untilIdle(system);
    return rate;
  };
  const seconds = (): number[] => [
    [...pids, ...workers].reduce((sum, pid) => sum + cpuSeconds(pid), 0),
    ...[primary, ...workers, controllers, scheduler].map(mainThreadSeconds),
    cpuSeconds(etcd),
  ];
  // Each process compiles its own code, but sees only a share of the Pods.
  await round('warm-up', Math.min(processes * warmUpPods, 2 * maxPods - count));
  const before = seconds();
  const podsPerSecond = await round('measured', count);
  const [allMs = 0, ...each] = seconds().map((total, at) => (1000 * (total - before[at]!)) / count);
  return {
    processes,
    podsPerSecond,
    allMs,
    apiThreadsMs: each.slice(0, processes),
    othersMs: each.slice(processes),
  };
}
