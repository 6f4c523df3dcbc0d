/**
 * An end-to-end version of kube-scheduler's scheduler_perf: tasks are created through the API, scheduled by
 * the scheduler process, and observed as bound by a watch. The workloads and node size (4 CPU, 32Gi, 110
 * pods) are scheduler_perf's. Results are shown next to its CI thresholds for 5,000 nodes on large machines.
 * Nodes exist only as objects, and a simulated agent terminates preempted tasks.
 */
import { parseArgs } from 'node:util';
import { Node, Task } from '../../api/kinds/resources.ts';
import type { WatchEvent } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import {
  BenchCluster,
  createNodes,
  createWithRetry,
  parallel,
  type StoreName,
} from '../kit/control-plane.ts';
import type { Table } from '../kit/table.ts';

const sizes = [1000, 5000];
const inFlight = 64;
/**
 * The number of warm-up tasks. Node.js needs JIT warm-up, whereas kube-scheduler is compiled ahead of time.
 */
const warmUpCount = 4000;
const schedulerName = 'default-scheduler';
const namespace = 'default';
/** The timeout per workload. When it expires, only the tasks bound so far are counted. */
const timeoutMs = 120_000;

type TaskEvent = Exclude<WatchEvent<Task>, { type: 'BOOKMARK' }>;

interface Selection {
  namespace: string;
  labelSelector: string;
  signal: AbortSignal;
}

type Spec = Partial<Omit<Task['spec'], 'containers'>> & { cpu?: string };

interface Shape {
  name: string;
  /**
   * The number of tasks created before timing starts (`initial`) and during it (`measured`), given the node
   * count.
   */
  initial: (nodes: number) => number;
  measured: (nodes: number) => number;
  before?: Spec;
  spec?: Spec;
  /** Whether the initial tasks are unschedulable and stay pending. */
  isBacklog?: boolean;
  /** Background activity that runs during the measurement. */
  beside?: (client: Client, signal: AbortSignal) => Promise<void>;
  /** The scheduler_perf threshold, in pods per second at 5,000 nodes. */
  peer: string;
}

const labels = { color: 'blue' };
const selector = { labelSelector: { matchLabels: labels } };
const spread = (whenUnsatisfiable: 'DoNotSchedule' | 'ScheduleAnyway'): Spec => ({
  topologySpreadConstraints: [
    {
      maxSkew: 5,
      topologyKey: 'topology.kubernetes.io/zone',
      whenUnsatisfiable,
      nodeAffinityPolicy: 'Honor',
      nodeTaintsPolicy: 'Ignore',
      ...selector,
    },
  ],
});
const near = {
  podAffinity: {
    requiredDuringSchedulingIgnoredDuringExecution: [
      { topologyKey: 'topology.kubernetes.io/region', ...selector },
    ],
  },
};
const far = {
  podAntiAffinity: {
    requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey: 'kubernetes.io/hostname', ...selector }],
  },
};

const lowPriority: Spec = { cpu: '900m', terminationGracePeriodSeconds: 0 };
const preemptor: Spec = { cpu: '3', priorityClassName: 'production' };

const shapes: readonly Shape[] = [
  { name: 'basic', initial: (n) => n / 5, measured: (n) => n * 2, peer: '680' },
  {
    name: 'anti-affinity (host)',
    initial: (n) => n / 5,
    measured: (n) => (n * 2) / 5,
    before: { affinity: far },
    spec: { affinity: far },
    peer: '60',
  },
  {
    name: 'affinity (region)',
    initial: (n) => n,
    measured: (n) => n,
    before: { affinity: near },
    spec: { affinity: near },
    peer: '35',
  },
  {
    name: 'spreading over zones',
    initial: (n) => n,
    measured: (n) => n,
    spec: spread('DoNotSchedule'),
    peer: '460',
  },
  {
    name: 'spreading, preferred',
    initial: (n) => n,
    measured: (n) => n,
    spec: spread('ScheduleAnyway'),
    peer: '340',
  },
  {
    name: 'preemption',
    initial: (n) => n * 4,
    measured: (n) => n,
    before: lowPriority,
    spec: preemptor,
    peer: '18 (500 nodes)',
  },
  {
    name: 'beside preemption, 5/s',
    initial: (n) => n * 4,
    measured: (n) => n,
    before: lowPriority,
    beside: preempt,
    peer: '570',
  },
  { name: 'mixed churn', initial: () => 0, measured: (n) => n * 2, beside: churn, peer: '710' },
  {
    name: 'unschedulable backlog',
    initial: (n) => n / 5,
    measured: (n) => n * 2,
    before: { cpu: '100' },
    isBacklog: true,
    peer: '590',
  },
];

/**
 * Runs the benchmark. Arguments: `[shape…] [--nodes 1000] [--store embedded|etcd]`. Shapes are selected by
 * name prefix.
 */
export async function run(args: string[]): Promise<Table[]> {
  const { values, positionals } = parseArgs({
    args,
    allowPositionals: true,
    options: { nodes: { type: 'string' }, store: { type: 'string' } },
  });
  const isWanted = ({ name }: Shape): boolean =>
    positionals.length === 0 || positionals.some((start) => name.startsWith(start));
  const wanted = shapes.filter(isWanted);
  if (wanted.length === 0)
    throw new Error(`unknown workload shape; valid shapes: ${shapes.map(({ name }) => name).join(', ')}`);
  const stores = (['embedded', 'etcd'] as const).filter((store) => (values.store ?? store) === store);
  const chosen = (values.nodes === undefined ? sizes : [Number(values.nodes)]).flatMap((nodes) =>
    stores.map((store) => ({ nodes, store })),
  );
  const rates: Table['rows'] = [];
  const cpu: Table['rows'] = [];
  for (const shape of wanted) {
    const row: (string | number)[] = [shape.name];
    for (const cell of chosen) {
      const { perSecond, cpuMs } = await measure(shape, cell);
      row.push(perSecond);
      cpu.push([shape.name, titleOf(cell), ...processes.map((process) => cpuMs.get(process) ?? '')]);
    }
    rates.push([...row, shape.peer]);
  }
  return [ratesTable(chosen, rates), cpuTable(cpu)];
}

function ratesTable(chosen: readonly CellShape[], rows: Table['rows']): Table {
  return {
    title: 'scheduler_perf: tasks created and bound per second',
    columns: ['', ...chosen.map(titleOf), 'kube-scheduler, 5,000'],
    rows,
    notes: [
      'Load generator, API server, scheduler and store share the cores.',
      "The kube-scheduler column shows the thresholds of Kubernetes' own CI, on large machines with etcd.",
    ],
  };
}

const processes = ['apiserver', 'scheduler', 'load', 'etcd-0'];

function cpuTable(rows: Table['rows']): Table {
  return { title: 'CPU ms per measured task, by process', columns: ['', '', ...processes], rows };
}

interface CellShape {
  nodes: number;
  store: StoreName;
}

function titleOf({ nodes, store }: CellShape): string {
  return `${nodes.toLocaleString('en-US')} ${store}`;
}

interface Measured {
  perSecond: number;
  /** CPU milliseconds per task, by process. */
  cpuMs: ReadonlyMap<string, number>;
}

async function measure(shape: Shape, { nodes, store }: CellShape): Promise<Measured> {
  const cell = await BenchCluster.start(store);
  const abort = new AbortController();
  try {
    await createNodes(cell.client, nodes);
    cell.startPart('scheduler');
    const agents = await cell.clientOf('controllers');
    await warmUp(cell.client, agents);
    await create(cell.client, 'before', shape.initial(nodes), shape.before);
    if (!shape.isBacklog) await bound(cell.client, 'before', shape.initial(nodes));
    void endDisplaced(agents, abort.signal);
    void shape.beside?.(cell.client, abort.signal);
    const count = shape.measured(nodes);
    const before = cell.cpuMs();
    const perSecond = await createdAndBound(cell.client, 'measured', { count, spec: shape.spec });
    const cpuMs = [...cell.cpuMs()].map(
      ([process, ms]) => [process, (ms - (before.get(process) ?? 0)) / count] as const,
    );
    return { perSecond, cpuMs: new Map(cpuMs) };
  } finally {
    abort.abort();
    await cell.stop();
  }
}

async function warmUp(client: Client, agents: Client): Promise<void> {
  await createdAndBound(client, 'warm-up', { count: warmUpCount });
  await parallel(warmUpCount, inFlight, (index) =>
    agents.delete(Task, { namespace, name: `warm-up-${index}` }, { gracePeriodSeconds: 0 }),
  );
}

/** Tasks per second, from the first create until a watch has seen the last one bound. */
async function createdAndBound(
  client: Client,
  prefix: string,
  { count, spec }: { count: number; spec?: Spec | undefined },
): Promise<number> {
  const startMs = performance.now();
  const all = bound(client, prefix, count);
  await create(client, prefix, count, spec);
  const seen = await all;
  return seen / ((performance.now() - startMs) / 1000);
}

function create(
  client: Client,
  prefix: string,
  count: number,
  { cpu = '100m', ...spec }: Spec = {},
): Promise<number> {
  const requests = { cpu, memory: '500Mi' };
  return parallel(count, inFlight, (index) =>
    createWithRetry(client, Task, {
      metadata: { namespace, name: `${prefix}-${index}`, labels: { ...labels, phase: prefix } },
      spec: {
        schedulerName,
        ...spec,
        containers: [{ name: 'main', image: 'pause', resources: { requests } }],
      },
    }),
  );
}

/** Waits until a watch has seen `count` tasks bound, or until the timeout. Returns the number seen. */
async function bound(client: Client, prefix: string, count: number): Promise<number> {
  const seen = new Set<string>();
  const patience = new AbortController();
  const watching = (async () => {
    if (count === 0) return;
    const selection = { namespace, labelSelector: `phase=${prefix}`, signal: patience.signal };
    for await (const { type, object } of watchAgain(client, selection)) {
      if (type !== 'DELETED' && object.spec.nodeName !== undefined) seen.add(object.metadata.name);
      if (seen.size === count) return;
    }
  })();
  await Promise.race([watching, sleep(systemClock, timeoutMs, patience.signal)]).catch(() => {});
  patience.abort();
  return seen.size;
}

/** Simulates node agents by completing the deletion of terminating tasks. */
async function endDisplaced(client: Client, signal: AbortSignal): Promise<void> {
  const ending = new Set<Promise<void>>();
  const selection = { namespace, labelSelector: 'phase=before', signal };
  for await (const { type, object } of watchAgain(client, selection)) {
    if (type === 'DELETED' || !object.metadata.deletionTimestamp) continue;
    const ended = end(client, object).finally(() => ending.delete(ended));
    ending.add(ended);
    while (ending.size >= inFlight / 2) await Promise.race(ending);
  }
}

/**
 * Watches tasks, and restarts from the full list if the server closes the watch because the client was slow.
 */
async function* watchAgain(client: Client, selection: Selection): AsyncGenerator<TaskEvent> {
  while (!selection.signal.aborted) {
    try {
      for await (const event of client.watch(Task, selection)) if (event.type !== 'BOOKMARK') yield event;
    } catch {
      await sleep(systemClock, 50);
    }
  }
}

async function end(client: Client, { metadata: { name, uid } }: Task): Promise<void> {
  const preconditions = uid ? { preconditions: { uid } } : {};
  await client.delete(Task, { namespace, name }, { gracePeriodSeconds: 0, ...preconditions }).catch(() => {});
}

/** Creates five preemptors per second, each of which evicts three tasks. */
async function preempt(client: Client, signal: AbortSignal): Promise<void> {
  for (let round = 0; !signal.aborted; round++) {
    await create(client, `preemptor-${round}`, 1, preemptor).catch(() => {});
    await sleep(systemClock, 200, signal).catch(() => {});
  }
}

/** Creates and deletes a node and an unschedulable task twice per second. */
async function churn(client: Client, signal: AbortSignal): Promise<void> {
  for (let round = 0; !signal.aborted; round++) {
    const name = `churn-${round}`;
    await client.create(Node, { metadata: { name }, status: {} }).catch(() => {});
    await create(client, name, 1, { cpu: '100' }).catch(() => {});
    await sleep(systemClock, 500, signal).catch(() => {});
    await client.delete(Node, { name }).catch(() => {});
    await client.delete(Task, { namespace, name: `${name}-0` }).catch(() => {});
  }
}
