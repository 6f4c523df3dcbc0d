/**
 * Parses the simulator's input: a node list and a task trace, each in CSV or JSON. The results are Node and
 * Task objects as the API server would store them, so the scheduler needs no special support for traces.
 *
 * Node formats:
 * - CSV with the columns name,cpu,memory[,pods][,RESOURCE…][,label:KEY…]
 * - a node list from Alibaba's openb trace
 * - JSON Node objects
 *
 * Trace formats:
 * - CSV with the columns arrival,cpu,memory[,name][,duration][,count][,priority][,job][,RESOURCE…], or JSON
 *   records with the same fields
 * - a pod list from Alibaba's openb trace
 * - JSON Task objects, as a snapshot of a cluster. Tasks that are bound to a node count as running.
 * - a task list for Netflix's Fenzo scheduler. It has no times, so all tasks arrive at once and never finish.
 *
 * Times are seconds from an arbitrary origin. A task without a duration never finishes. A node gets one GPU
 * device for every 1000 of its gantry.dev/gpu-milli resource. In an openb node list, the `gpu` column is the
 * number of GPU devices.
 */
import { defaultScheduler, hostnameLabel } from '../../api/kinds/names.ts';
import { Node, Task } from '../../api/kinds/resources.ts';
import { bands, systemClasses } from '../../api/kinds/scheduling/priority-bands.ts';
import { networkBandwidth } from '../../api/kinds/tasks/bandwidth.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import { isJsonObject } from '../../lib/json.ts';
import { parseCsv } from './csv.ts';
import { openbNode, openbNodeColumns, openbShape, openbTaskColumns } from './openb.ts';
import { inputError, quoted, type Row, type Table, type TableSource, tableOfRecords } from './table.ts';

export interface SimTask {
  task: Task;
  /** The task's arrival time in seconds. */
  arrival: number;
  /** How many seconds the task runs once placed. If unset, it never finishes. */
  duration?: number;
}

const gpuMilli = 'gantry.dev/gpu-milli';
/** Label on the nodes of a replayed trace, set by `gantry sim`. The model of the node's GPUs. */
const gpuModel = 'gantry.dev/gpu-model';

const resourceNames = ['cpu', 'memory', 'pods', 'ephemeral-storage', gpuMilli];
const openbTimes = ['creation_time', 'deletion_time'];
const fenzoAmounts = ['cpu', 'memory', 'disk', 'networkMbps'];
const nodeColumns = {
  texts: ['name', ...openbNodeColumns.texts],
  numbers: [...resourceNames, ...openbNodeColumns.numbers, 'disk'],
};
const taskColumns = {
  texts: ['job', 'id', ...openbTaskColumns.texts],
  numbers: [
    'arrival',
    ...resourceNames,
    'duration',
    'count',
    'priority',
    'gpu',
    'disk',
    'networkMbps',
    ...openbTaskColumns.numbers,
    ...openbTimes,
  ],
};
const priorityClasses = [...bands, ...systemClasses];
const maxCount = 1_000_000;
/** The latest time that a Date can hold. */
const maxSeconds = 8.64e12;

/** Parses a node list. Throws ApiError BadRequest with the number of the invalid line. */
export function parseNodes(text: string, file: string, onWarning?: TableSource['onWarning']): Node[] {
  const unique = uniqueNames();
  const items = jsonItems(text, file);
  if (items) return items.map((item) => unique(checkedKind<Node>(item, Node.kind, file), file));
  const table = parseCsv(text, { file, known: nodeColumns, onWarning });
  const read = table.has('sn') && table.has('cpu_milli') ? openbNodeReader(table) : nodeReader(table);
  return table.rows.map((row) => unique(read(row), row.place));
}

/**
 * Parses a trace and sorts its tasks by arrival. Throws ApiError BadRequest with the number of the invalid
 * line.
 */
export function parseTrace(text: string, file: string, onWarning?: TableSource['onWarning']): SimTask[] {
  const unique = uniqueNames();
  const items = jsonItems(text, file);
  const tasks = (items ?? [])
    .filter((item) => 'kind' in item)
    .map((item) => checkpointTask(unique(checkedKind<Task>(item, Task.kind, file), file)));
  const source = { file, known: taskColumns, onWarning };
  const records = items?.filter((item) => !('kind' in item));
  const table = records ? tableOfRecords(records, source) : parseCsv(text, source);
  const read = (
    table.has('networkMbps') ? fenzoTaskReader : table.has('num_gpu') ? openbTaskReader : taskReader
  )(table);
  for (const [index, row] of table.rows.entries())
    for (const one of read(row, `t${index}`)) {
      unique(one.task, row.place);
      tasks.push(one);
    }
  return tasks.sort((left, right) => left.arrival - right.arrival);
}

/** Returns a function that passes objects through, and throws if one has no name or the name of an earlier one. */
function uniqueNames(): <T extends Node | Task>(object: T, place: string) => T {
  const places = new Map<string, string>();
  return (object, place) => {
    const { name } = object.metadata;
    if (!name) throw inputError(place, 'the name is empty');
    const key = keyOf(object);
    const first = places.get(key);
    if (first !== undefined)
      throw inputError(place, `duplicate name ${quoted(name)}, first used in ${first}`);
    places.set(key, place);
    return object;
  };
}

function jsonItems(text: string, name: string): Record<string, unknown>[] | undefined {
  if (!/^\s*[[{]/.test(text)) return undefined;
  try {
    const value = JSON.parse(text) as { items?: unknown };
    const items = Array.isArray(value) ? value : value.items;
    if (Array.isArray(items) && items.every(isJsonObject)) return items as Record<string, unknown>[];
  } catch (error) {
    throw new ApiError('BadRequest', `${name}: ${(error as Error).message}`);
  }
  throw new ApiError(
    'BadRequest',
    `${name}: must contain a JSON array of objects, or an object with such an array in "items"`,
  );
}

function checkedKind<T>(object: Record<string, unknown>, kind: string, name: string): T {
  if (object['kind'] !== kind || !object['metadata'] || !object['spec'] || !object['status'])
    throw new ApiError('BadRequest', `${name}: contains an item that is not a valid ${kind} object`);
  return object as T;
}

/**
 * Converts a task from a cluster checkpoint to a simulated task. The task arrives in the simulation at its
 * creation time. If the task is already bound to a node, it starts running immediately.
 */
export function checkpointTask(task: Task): SimTask {
  const created = Date.parse(task.metadata.creationTimestamp ?? '') / 1000;
  return { task, arrival: Number.isNaN(created) ? 0 : created };
}

function nodeReader(table: Table): (row: Row) => Node {
  table.require(['name']);
  const labelColumns = table.columns.filter((column) => column.startsWith('label:'));
  const resources = table.resourceColumns(['name', gpuMilli, ...labelColumns]);
  return (row) =>
    nodeOf(table.text(row, 'name') ?? '', {
      allocatable: amountsOf(table, row, resources),
      labels: Object.fromEntries(
        labelColumns.map((column) => [column.slice('label:'.length), table.text(row, column) ?? '']),
      ),
      gpus: table.text(row, gpuMilli) ? Math.floor(table.count(row, gpuMilli) / 1000) : 0,
    });
}

/** An empty cell means none of a resource. For CPU and memory, it is more likely a gap in the data. */
function amountsOf(table: Table, row: Row, resources: readonly string[]): Record<string, string> {
  const amounts: Record<string, string> = {};
  for (const column of resources) {
    const text = table.text(row, column);
    if (text || (text === '' && (column === 'cpu' || column === 'memory')))
      amounts[column] = table.quantity(row, column);
  }
  return amounts;
}

function openbNodeReader(table: Table): (row: Row) => Node {
  table.require(openbNodeColumns.numbers);
  table.ignoreAllBut([...openbNodeColumns.texts, ...openbNodeColumns.numbers]);
  return (row) => {
    const { name, cpuMilli, memoryMib, gpus, model } = openbNode(table, row);
    const allocatable = { cpu: `${cpuMilli}m`, memory: `${memoryMib}Mi` };
    return nodeOf(name, { allocatable, labels: { [gpuModel]: model }, gpus });
  };
}

interface NodeSize {
  allocatable: Record<string, string>;
  labels: Record<string, string>;
  gpus: number;
}

function nodeOf(name: string, { allocatable, labels, gpus }: NodeSize): Node {
  const devices = Array.from({ length: gpus }, (_, gpu) => ({ name: `gpu-${gpu}` }));
  return {
    apiVersion: Node.apiVersion,
    kind: Node.kind,
    metadata: { name, labels: { [hostnameLabel]: name, ...labels } },
    spec: {},
    status: { allocatable, devices, conditions: [{ type: 'Ready', status: 'True' }] },
  };
}

type TaskReader = (row: Row, defaultName: string) => SimTask[];

function taskReader(table: Table): TaskReader {
  table.require(['arrival']);
  const resources = table.resourceColumns(['name', 'arrival', 'duration', 'count', 'priority', 'job']);
  return (row, defaultName) => {
    const name = table.text(row, 'name') || defaultName;
    const job = table.text(row, 'job');
    const arrival = secondsOf(table, row, 'arrival');
    const end = table.text(row, 'duration') ? { duration: secondsOf(table, row, 'duration') } : {};
    const copies = table.text(row, 'count') ? table.count(row, 'count') : 1;
    if (copies > maxCount) throw table.invalid(row, 'count', `a number from 0 to ${maxCount}`);
    const containers = [{ name: 'main', resources: { requests: amountsOf(table, row, resources) } }];
    const spec = { ...priorityOf(table, row), ...(job ? { job } : {}), containers };
    return Array.from({ length: copies }, (_, copy) => ({
      task: taskOf(copies === 1 ? name : `${name}-${copy}`, arrival, spec),
      arrival,
      ...end,
    }));
  };
}

function secondsOf(table: Table, row: Row, column: string): number {
  const seconds = table.count(row, column, 'a whole number of seconds, such as 0 or 600');
  if (seconds > maxSeconds) throw table.invalid(row, column, 'a time in seconds; is it in a smaller unit?');
  return seconds;
}

const expectedPriority = `a non-negative integer or one of ${bands.map(({ name }) => name).join(', ')}`;

function priorityOf(table: Table, row: Row): Pick<Task['spec'], 'priority' | 'priorityClassName'> {
  const text = table.text(row, 'priority')?.toLowerCase();
  if (!text) return {};
  const named = priorityClasses.find(({ name }) => name === text);
  return named
    ? { priority: named.priority, priorityClassName: named.name }
    : { priority: table.count(row, 'priority', expectedPriority) };
}

function openbTaskReader(table: Table): TaskReader {
  table.require(openbTaskColumns.numbers);
  table.ignoreAllBut([...openbTaskColumns.texts, ...openbTaskColumns.numbers, ...openbTimes]);
  return (row, defaultName) => {
    const arrival = table.has('creation_time') ? secondsOf(table, row, 'creation_time') : 0;
    const { cpuMilli, memoryMib, gpus, gpuMilli: share, models } = openbShape(table, row);
    const requests = { cpu: `${cpuMilli}m`, memory: `${memoryMib}Mi`, [gpuMilli]: `${gpus * share}` };
    const matchExpressions = [{ key: gpuModel, operator: 'In' as const, values: [...models] }];
    const required = { nodeSelectorTerms: [{ matchExpressions }] };
    const task = taskOf(table.text(row, 'name') || defaultName, arrival, {
      containers: [{ name: 'main', resources: { requests } }],
      ...(models.length === 0
        ? {}
        : { affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: required } } }),
    });
    if (!table.text(row, 'deletion_time')) return [{ task, arrival }];
    return [{ task, arrival, duration: Math.max(0, secondsOf(table, row, 'deletion_time') - arrival) }];
  };
}

/** Fenzo gives memory and disk in Mesos megabytes (MiB). */
function fenzoTaskReader(table: Table): TaskReader {
  table.require(fenzoAmounts);
  table.ignoreAllBut(['id', ...fenzoAmounts]);
  return (row, defaultName) => {
    const requests = {
      cpu: table.quantity(row, 'cpu'),
      memory: table.quantity(row, 'memory', 'Mi'),
      'ephemeral-storage': table.quantity(row, 'disk', 'Mi'),
      [networkBandwidth]: table.quantity(row, 'networkMbps', 'M'),
    };
    const containers = [{ name: 'main', resources: { requests } }];
    return [{ task: taskOf(table.text(row, 'id') || defaultName, 0, { containers }), arrival: 0 }];
  };
}

/** Returns the tasks that arrive in the last `hours` hours of the trace. */
export function lastHours(trace: readonly SimTask[], hours = Number.POSITIVE_INFINITY): readonly SimTask[] {
  const from = (trace.at(-1)?.arrival ?? 0) - hours * 3600;
  return trace.filter(({ arrival }) => arrival >= from);
}

function taskOf(
  name: string,
  arrival: number,
  spec: Pick<Task['spec'], 'containers'> & Partial<Task['spec']>,
): Task {
  return {
    apiVersion: Task.apiVersion,
    kind: Task.kind,
    metadata: {
      namespace: 'sim',
      name,
      uid: `sim/${name}`,
      creationTimestamp: new Date(arrival * 1000).toISOString(),
    },
    spec: { terminationGracePeriodSeconds: 0, schedulerName: defaultScheduler, ...spec },
    status: { phase: 'Pending' },
  };
}

/**
 * Throws ApiError BadRequest if a task requests a resource that no node has. This usually means that a column
 * name in the trace is misspelled. Extended resources, whose names contain a slash, are exempt.
 */
export function rejectUnknownResources(nodes: readonly Node[], trace: readonly SimTask[]): void {
  const offered = new Set(nodes.flatMap(({ status }) => Object.keys(status.allocatable ?? {})));
  const asked = new Set(
    trace.flatMap(({ task }) =>
      task.spec.containers.flatMap(({ resources }) => Object.keys(resources?.requests ?? {})),
    ),
  );
  // Do not throw the error below for extended resources, whose names contain a slash. For example, it is
  // valid to simulate GPU tasks on a cluster without GPUs. Those tasks just stay pending.
  const unknown = [...asked].find((name) => !offered.has(name) && !name.includes('/'));
  if (unknown === undefined || nodes.length === 0) return;
  const has = [...offered].join(', ');
  throw new ApiError(
    'BadRequest',
    `tasks request the resource ${JSON.stringify(unknown)}, which no node has; remove that column, or name it after one of the nodes' resources: ${has}`,
  );
}
