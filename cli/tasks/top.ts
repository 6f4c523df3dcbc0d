/**
 * `gantry top nodes` and `top tasks`: show current resource usage. A node's usage is compared with its
 * allocatable resources. A task's usage is compared with its requests and limits.
 */

import { gpuTotals, isIdleGpu } from '../../api/kinds/nodes/gpus.ts';
import { simulatedLabel } from '../../api/kinds/nodes/node-labels.ts';
import type { GpuUsage } from '../../api/kinds/nodes/usage-totals.ts';
import { sumAllocatedResources } from '../../api/kinds/reservations/allocated-resources.ts';
import { Node, Task } from '../../api/kinds/resources.ts';
import { expectedNodeUsage, reclaimedResourceNames } from '../../api/kinds/scheduling/reclaimed-resources.ts';
import { diskBandwidth, networkBandwidth } from '../../api/kinds/tasks/bandwidth.ts';
import { sandboxOf } from '../../api/kinds/tasks/sandboxes.ts';
import { gpuCount } from '../../api/kinds/tasks/task-accounting.ts';
import { containerTotals, taskRequests, usageCeiling } from '../../api/kinds/tasks/task-request.ts';
import type { SizedSpec } from '../../api/kinds/tasks/task-resources.ts';
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import { ApiError, undefinedIf } from '../../api/meta/api-error.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import {
  formatMebibytes,
  type ResourceAmounts,
  resourceAmounts,
  sumAmounts,
} from '../../api/meta/quantity.ts';
import type { Client } from '../../client/client.ts';
import { humanDuration } from '../../lib/duration.ts';
import { addToGroup } from '../../lib/group-by.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { workloadClient } from '../../operations/fleet/member-client.ts';
import { checkName } from '../../operations/objects/target.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { type MemberScope, readMembers, selectMembers, selectsMembers } from '../fleet/read-members.ts';
import { exitCodes } from '../output/failure.ts';
import { type TopOptions, topPast } from './top-history.ts';

interface Metrics {
  metadata: { name: string; namespace?: string };
  usage?: Record<string, string>;
  containers?: { name: string; usage: Record<string, string> }[];
  gpus?: GpuUsage[];
}

/** A table row, with the usage values that --sort-by needs. */
interface Line {
  name: string;
  usage: ResourceAmounts;
  cells: string[];
  /** Unset if the node or task has no GPUs, and empty if none of them is measured. */
  gpus?: readonly GpuUsage[];
}

interface Selection {
  name: string | undefined;
  options: TopOptions;
}

function isPast(options: TopOptions): options is TopOptions & { from: string } {
  if (options.to !== undefined && options.from === undefined) throw new UsageError('--to requires --from');
  if (options.from !== undefined && selectsMembers(options))
    throw new UsageError(
      '--from cannot be combined with --cluster or --all-clusters; a hub reads only current usage',
    );
  return options.from !== undefined;
}

const metricsPath = '/apis/metrics.k8s.io/v1beta1';

export const topNodes: CommandFunction<TopOptions> = async (context, args, options) => {
  if (isPast(options)) return topPast(context, { of: 'node', name: args[0] }, options);
  const header = [
    'NAME',
    'CPU(cores)',
    'CPU%',
    'MEMORY(bytes)',
    'MEMORY%',
    'RESERVED',
    'FORECAST',
    'RECLAIMED',
  ];
  const selection = selectionOf(args, options);
  return report(context, options, {
    header,
    scope: 'visible',
    read: (client) => nodeLines(client, selection),
  });
};

async function nodeLines(client: Client, selection: Selection): Promise<Line[]> {
  const metrics = await readMetrics(client, `${metricsPath}/nodes`, selection);
  const nodes = new Map((await client.list(Node)).items.map((node) => [node.metadata.name, node]));
  const tasks = await tasksByNode(client, selection.name);
  return metrics.map(({ metadata: { name }, usage: quantities, gpus }) => {
    const usage = resourceAmounts(quantities);
    const allocatable = resourceAmounts(nodes.get(name)?.status.allocatable);
    const cells = ['cpu', 'memory'].flatMap((resource) => [
      amountText(resource, usage),
      shareText(usage[resource], allocatable[resource]),
    ]);
    const status = nodes.get(name)?.status ?? {};
    const reserved = tasks ? reserveCells(status, tasks.get(name) ?? []) : ['-', '-', '-'];
    return { name, usage, cells: [name, ...cells, ...reserved], gpus: gpus ?? unmeasuredGpus(allocatable) };
  });
}

/**
 * Returns the unfinished tasks of one node or of all nodes, keyed by node name. Returns undefined if the user
 * may not list tasks in all namespaces.
 */
async function tasksByNode(
  client: Client,
  node: string | undefined,
): Promise<Map<string, Task[]> | undefined> {
  const ofNode = node === undefined ? [] : [`spec.nodeName=${node}`];
  const fieldSelector = [...ofNode, 'status.phase!=Succeeded', 'status.phase!=Failed'].join();
  const list = await client.list(Task, { fieldSelector }).catch(undefinedIf('Forbidden'));
  if (!list) return undefined;
  const tasks = new Map<string, Task[]>();
  for (const task of list.items) {
    const { nodeName } = task.spec;
    if (nodeName !== undefined) addToGroup(tasks, nodeName, task);
  }
  return tasks;
}

/**
 * Returns the overcommit columns of `gantry top nodes` for one node. Each shows a CPU and a memory amount:
 * - RESERVED: the total requests of the node's regular tasks.
 * - FORECAST: how much those tasks are expected to actually use.
 * - RECLAIMED: the total requests of the extra tasks that run on capacity that the regular tasks requested
 *   but do not use.
 */
function reserveCells(status: Node['status'], tasks: readonly Task[]): string[] {
  const taken = sumAllocatedResources(tasks);
  const { cpu, memory } = reclaimedResourceNames;
  const lent = { cpu: taken[cpu] ?? 0, memory: taken[memory] ?? 0 };
  return [taken, expectedNodeUsage(taken, status), lent].map((amounts) =>
    ['cpu', 'memory'].map((resource) => amountText(resource, amounts)).join(','),
  );
}

export const topTasks: CommandFunction<TopOptions> = async (context, args, options) => {
  if (isPast(options)) return topPast(context, { of: 'task', name: args[0] }, options);
  const header = [
    ...(options.allNamespaces ? ['NAMESPACE'] : []),
    'NAME',
    ...(options.containers ? ['CONTAINER'] : []),
    'CPU(cores)',
    'CPU/REQ',
    'CPU/LIMIT',
    'MEMORY(bytes)',
    'MEMORY/REQ',
    'MEMORY/LIMIT',
  ];
  const selection = selectionOf(args, options);
  const read = async (client: Client, namespaces: readonly (string | undefined)[]): Promise<Line[]> => {
    const lines = namespaces.map((namespace) => namespaceLines(client, namespace, selection));
    return (await Promise.all(lines)).flat();
  };
  return report(context, options, { header, scope: options.allNamespaces ? 'all' : 'namespace', read });
};

/** Returns the rows of the tasks in a namespace, or in all namespaces. */
async function namespaceLines(
  client: Client,
  namespace: string | undefined,
  selection: Selection,
): Promise<Line[]> {
  const path = `${metricsPath}${namespace === undefined ? '' : `/namespaces/${namespace}`}/tasks`;
  const metrics = await readMetrics(client, path, selection);
  const tasks = new Map((await client.list(Task, { namespace })).items.map((task) => [keyOf(task), task]));
  return metrics.flatMap((each) => taskLines(each, tasks.get(keyOf(each)), selection.options));
}

interface Report {
  header: string[];
  scope: MemberScope;
  /** Returns the rows of one cluster. An undefined namespace stands for all. */
  read: (client: Client, namespaces: readonly (string | undefined)[]) => Promise<Line[]>;
}

/** Prints the rows of the current cluster, or of the selected members. */
async function report(
  context: CommandContext,
  options: TopOptions,
  { header, scope, read }: Report,
): Promise<number> {
  const session = await context.session();
  const { client, namespace } = session;
  if (!selectsMembers(options)) {
    const lines = await read(client, [options.allNamespaces ? undefined : namespace]);
    if (lines.length === 0) throw new ApiError('NotFound', await whyNothing(client));
    print(context, header, lines, options);
    return exitCodes.ok;
  }
  const members = await selectMembers(session, scope, options.cluster);
  const { items, exitCode } = await readMembers(members, context.io, (member) =>
    read(workloadClient(client, member), member.namespaces),
  );
  const lines = items.map(([cluster, line]) => ({ ...line, cells: [cluster, ...line.cells] }));
  if (lines.length === 0) context.io.err('No metrics found in member clusters.\n');
  else print(context, ['CLUSTER', ...header], lines, options);
  return exitCode;
}

/** Returns one row for the task or, with --containers, one row per container. */
function taskLines(metrics: Metrics, task: Task | undefined, options: TopOptions): Line[] {
  const { name, namespace = '' } = metrics.metadata;
  const used = (metrics.containers ?? []).map((container) => ({
    name: container.name,
    usage: resourceAmounts(container.usage),
  }));
  const all: Container[] = [...(task?.spec.containers ?? []), ...(task?.spec.initContainers ?? [])];
  const running = all.filter((container) => used.some((each) => each.name === container.name));
  const { resources } = task?.spec ?? {};
  // The usage of a sandbox is reported for one container, but covers all of them and the runtime.
  const sandbox = task && sandboxOf(task.spec.runtimeHandler) ? task.spec : undefined;
  const lead = options.allNamespaces ? [namespace, name] : [name];
  if (!options.containers) {
    const usage = sumAmounts(used.map((each) => each.usage));
    const gpus = metrics.gpus ?? (task && unmeasuredGpus(taskRequests(task.spec)));
    return [
      {
        name,
        usage,
        cells: [...lead, ...shares(usage, sandbox ?? { containers: running, resources })],
        gpus,
      },
    ];
  }
  return used.map(({ name: container, usage }) => {
    const own = running.filter((each) => each.name === container);
    return {
      name,
      usage,
      cells: [
        ...lead,
        container,
        ...(sandbox ? shares(usage, sandbox) : shares(usage, { containers: own, resources }, 'container')),
      ],
    };
  });
}

/** A task's limit also bounds each of its containers, but its request is not theirs. */
function shares(usage: ResourceAmounts, spec: SizedSpec, of: 'task' | 'container' = 'task'): string[] {
  const requests = of === 'task' ? taskRequests(spec) : containerTotals(spec, 'requests');
  const overhead = resourceAmounts(spec.overhead);
  return ['cpu', 'memory'].flatMap((resource) => {
    const ceiling = usageCeiling(spec, resource);
    return [
      amountText(resource, usage),
      shareText(usage[resource], requests[resource]),
      shareText(usage[resource], ceiling && ceiling + (overhead[resource] ?? 0)),
    ];
  });
}

async function readMetrics(client: Client, path: string, { name, options }: Selection): Promise<Metrics[]> {
  if (name !== undefined) return [(await client.raw(`${path}/${name}`)) as Metrics];
  const query = options.selector ? `?labelSelector=${encodeURIComponent(options.selector)}` : '';
  const list = await client.raw(`${path}${query}`).catch(undefinedIf('NotFound'));
  if (!list)
    throw new ApiError(
      'NotFound',
      'the API metrics.k8s.io is not served; in Kubernetes, install metrics-server',
    );
  return (list as { items: Metrics[] }).items;
}

function selectionOf([name]: readonly string[], options: TopOptions): Selection {
  if (name !== undefined) {
    if (options.selector) throw new UsageError('specify a name or a selector, not both');
    if (options.allClusters || (options.cluster !== undefined && options.allNamespaces))
      throw new UsageError('to look up a name in a member, use --cluster without --all-clusters or -A');
    checkName(name);
  }
  return { name, options };
}

async function whyNothing(client: Client): Promise<string> {
  const { items: nodes } = await client.list(Node);
  const isSimulated = ({ metadata }: Node): boolean => metadata.labels?.[simulatedLabel] !== undefined;
  const isPlain = ({ status }: Node): boolean => isConditionTrue(status.conditions, 'Unconfined');
  if (nodes.length > 0 && nodes.every(isSimulated))
    return 'metrics are not available: all nodes are simulated';
  if (nodes.length > 0 && nodes.every(isPlain))
    return 'metrics are not available: tasks run as plain processes, not in containers';
  return 'metrics are not available yet; the first sample takes about ten seconds';
}

/**
 * The headers of the bandwidth columns. A column is shown only if at least one row has a value for it,
 * because older agents do not report bandwidth.
 */
const bandwidths = { [networkBandwidth]: 'NETWORK(bits/s)', [diskBandwidth]: 'DISK(bytes/s)' };

function withBandwidth(header: string[], lines: readonly Line[]): { header: string[]; lines: Line[] } {
  const known = Object.entries(bandwidths).filter(([name]) => lines.some(({ usage }) => name in usage));
  const cellsOf = (usage: ResourceAmounts): string[] =>
    known.map(([name]) => (usage[name] === undefined ? '-' : rateText(usage[name])));
  return {
    header: [...header, ...known.map(([, title]) => title)],
    lines: lines.map((line) => ({ ...line, cells: [...line.cells, ...cellsOf(line.usage)] })),
  };
}

function unmeasuredGpus(amounts: ResourceAmounts): GpuUsage[] | undefined {
  return gpuCount(amounts) > 0 ? [] : undefined;
}

/** Adds the GPU columns if any row has GPUs. GPU-IDLE is added only if a task has an idle GPU. */
function withGpus({ header, lines }: { header: string[]; lines: Line[] }): {
  header: string[];
  lines: Line[];
} {
  if (lines.every(({ gpus }) => !gpus)) return { header, lines };
  const hasIdle = lines.some(({ gpus }) => gpus?.some(isIdleGpu));
  const titles = ['GPU%', 'GPU-MEMORY', ...(hasIdle ? ['GPU-IDLE'] : [])];
  const cellsOf = ({ gpus }: Line): string[] =>
    (gpus ? gpuCells(gpus) : ['-', '-', '-']).slice(0, titles.length);
  return {
    header: [...header, ...titles],
    lines: lines.map((line) => ({ ...line, cells: [...line.cells, ...cellsOf(line)] })),
  };
}

/** The last cell is such as `3/4(2h)`: three of four GPUs have been idle for at least two hours. */
function gpuCells(gpus: readonly GpuUsage[]): string[] {
  const { measured, busy, memoryBytes } = gpuTotals(gpus);
  const idle = gpus.filter(isIdleGpu).map(({ idleSeconds = 0 }) => idleSeconds);
  return [
    measured > 0 ? shareText(busy, measured) : '<unknown>',
    memoryBytes === undefined ? '<unknown>' : formatMebibytes(memoryBytes),
    idle.length > 0 ? `${idle.length}/${gpus.length}(${humanDuration(Math.min(...idle) * 1000)})` : '-',
  ];
}

/** Formats a rate with three significant digits, such as `12.5M`. */
function rateText(rate: number): string {
  const power = rate < 1000 ? 0 : Math.min(4, Math.floor(Math.log10(rate) / 3));
  return `${Number((rate / 1000 ** power).toPrecision(3))}${['', 'k', 'M', 'G', 'T'][power]}`;
}

function print(context: CommandContext, titles: string[], measured: Line[], options: TopOptions): void {
  const { header, lines } = withGpus(withBandwidth(titles, measured));
  const by = options.sortBy;
  if (by !== undefined && by !== 'cpu' && by !== 'memory')
    throw new UsageError(`--sort-by: expected cpu or memory, got ${JSON.stringify(by)}`);
  const sorted = by ? [...lines].sort((a, b) => (b.usage[by] ?? 0) - (a.usage[by] ?? 0)) : lines;
  const rows = sorted.map(({ cells }) => cells);
  context.io.out(formatTable(options.headers === false ? rows : [header, ...rows]));
}

/** Formats an amount as kubectl does: `12m`, `34Mi`. */
function amountText(resource: string, usage: ResourceAmounts): string {
  const amount = usage[resource] ?? 0;
  return resource === 'cpu' ? `${amount}m` : formatMebibytes(amount);
}

function shareText(used = 0, of: number | undefined): string {
  return of ? `${Math.round((100 * used) / of)}%` : '-';
}
