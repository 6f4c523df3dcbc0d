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
import { networkBandwidth } from '../../api/kinds/tasks/bandwidth.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import { isQuantity } from '../../api/meta/quantity.ts';
import { type CsvRecord, countOf, parseCsv } from './csv.ts';

export interface SimTask {
  task: Task;
  /** The task's arrival time in seconds. */
  arrival: number;
  /** How many seconds the task runs once placed. If unset, it never finishes. */
  duration?: number;
}

const gpuMilli = 'gantry.dev/gpu-milli';
const gpuModel = 'gantry.dev/gpu-model';

/** Parses a node list. Throws ApiError BadRequest with the number of the invalid line. */
export function parseNodes(text: string, name: string): Node[] {
  const objects = jsonItems(text, name)?.map((object) => checkedKind<Node>(object, Node.kind, name));
  const nodes =
    objects ??
    parseCsv(text, name).map((record, index) => {
      const place = `${name}:${index + 2}`;
      return 'sn' in record ? openbNode(record, place) : csvNode(record, place);
    });
  rejectDuplicateNames(nodes, name);
  return nodes;
}

/**
 * Parses a trace and sorts its tasks by arrival. Throws ApiError BadRequest with the number of the invalid
 * line.
 */
export function parseTrace(text: string, name: string): SimTask[] {
  const items = jsonItems(text, name) ?? parseCsv(text, name);
  const tasks = items.flatMap((item, index) => {
    const place = `${name}:${index + 2}`;
    if ('kind' in item) return checkpointTask(checkedKind<Task>(item, Task.kind, name));
    const record = Object.fromEntries(Object.entries(item).map(([key, value]) => [key, String(value)]));
    if ('networkMbps' in record) return fenzoTask(record, place);
    return 'num_gpu' in record ? openbTask(record, place) : csvTasks(record, { place, index });
  });
  rejectDuplicateNames(
    tasks.map(({ task }) => task),
    name,
  );
  return tasks.sort((left, right) => left.arrival - right.arrival);
}

function rejectDuplicateNames(objects: readonly (Node | Task)[], file: string): void {
  const seen = new Set<string>();
  for (const object of objects) {
    const key = keyOf(object);
    if (seen.has(key)) throw new ApiError('BadRequest', `${file}: duplicate name ${JSON.stringify(key)}`);
    seen.add(key);
  }
}

function jsonItems(text: string, name: string): Record<string, unknown>[] | undefined {
  if (!/^\s*[[{]/.test(text)) return undefined;
  try {
    const value = JSON.parse(text) as { items?: unknown };
    const items = Array.isArray(value) ? value : value.items;
    if (Array.isArray(items)) return items as Record<string, unknown>[];
  } catch (error) {
    throw new ApiError('BadRequest', `${name}: ${(error as Error).message}`);
  }
  throw new ApiError('BadRequest', `${name}: must contain a JSON array or an object with an "items" array`);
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

function csvNode({ name = '', ...columns }: CsvRecord, place: string): Node {
  const labels: Record<string, string> = {};
  const allocatable: Record<string, string> = {};
  for (const [column, value] of Object.entries(columns)) {
    if (column.startsWith('label:')) labels[column.slice('label:'.length)] = value;
    else if (value !== '') allocatable[column] = quantityOf(columns, column, place);
  }
  if (allocatable[gpuMilli] === undefined) return nodeOf(name, { allocatable, labels });
  const { [gpuMilli]: _, ...others } = allocatable;
  const gpus = Math.floor(countOf(columns, gpuMilli, place) / 1000);
  return nodeOf(name, { allocatable: others, labels, gpus });
}

function openbNode(record: CsvRecord, place: string): Node {
  const allocatable = {
    cpu: `${countOf(record, 'cpu_milli', place)}m`,
    memory: `${countOf(record, 'memory_mib', place)}Mi`,
  };
  const labels = { [gpuModel]: record['model'] ?? '' };
  return nodeOf(record['sn'] ?? '', { allocatable, labels, gpus: countOf(record, 'gpu', place) });
}

interface NodeSize {
  allocatable: Record<string, string>;
  labels: Record<string, string>;
  gpus?: number;
}

function nodeOf(name: string, { allocatable, labels, gpus = 0 }: NodeSize): Node {
  const devices = Array.from({ length: gpus }, (_, gpu) => ({ name: `gpu-${gpu}` }));
  return {
    apiVersion: Node.apiVersion,
    kind: Node.kind,
    metadata: { name, labels: { [hostnameLabel]: name, ...labels } },
    spec: {},
    status: { allocatable, devices, conditions: [{ type: 'Ready', status: 'True' }] },
  };
}

function csvTasks(record: CsvRecord, { place, index }: { place: string; index: number }): SimTask[] {
  const {
    name = `t${index}`,
    arrival: _arrival,
    duration = '',
    count = '1',
    priority,
    job,
    ...asks
  } = record;
  const requests = Object.keys(asks).flatMap((column) =>
    asks[column] === '' ? [] : [[column, quantityOf(asks, column, place)] as const],
  );
  const arrival = countOf(record, 'arrival', place);
  const copies = countOf({ count }, 'count', place);
  return Array.from({ length: copies }, (_, copy) => ({
    task: taskOf(copies === 1 ? name : `${name}-${copy}`, arrival, {
      ...(priority ? { priority: countOf(record, 'priority', place) } : {}),
      ...(job ? { job } : {}),
      containers: [{ name: 'main', resources: { requests: Object.fromEntries(requests) } }],
    }),
    arrival,
    ...(duration === '' ? {} : { duration: countOf(record, 'duration', place) }),
  }));
}

function openbTask(record: CsvRecord, place: string): SimTask {
  const arrival = 'creation_time' in record ? countOf(record, 'creation_time', place) : 0;
  const models = (record['gpu_spec'] ?? '').split('|').filter((model) => model !== '');
  const asked = countOf(record, 'num_gpu', place) * countOf(record, 'gpu_milli', place);
  const requests = {
    cpu: `${countOf(record, 'cpu_milli', place)}m`,
    memory: `${countOf(record, 'memory_mib', place)}Mi`,
    [gpuMilli]: `${asked}`,
  };
  const matchExpressions = [{ key: gpuModel, operator: 'In' as const, values: models }];
  const required = { nodeSelectorTerms: [{ matchExpressions }] };
  return {
    task: taskOf(record['name'] ?? '', arrival, {
      containers: [{ name: 'main', resources: { requests } }],
      ...(models.length === 0
        ? {}
        : { affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: required } } }),
    }),
    arrival,
    ...(record['deletion_time']
      ? { duration: Math.max(0, countOf(record, 'deletion_time', place) - arrival) }
      : {}),
  };
}

/** Converts a Fenzo task record, whose memory and disk are in Mesos megabytes (MiB). */
function fenzoTask(record: CsvRecord, place: string): SimTask {
  const amount = (column: string, unit: string): string =>
    quantityOf({ [column]: `${record[column] ?? ''}${unit}` }, column, place);
  const requests = {
    cpu: amount('cpu', ''),
    memory: amount('memory', 'Mi'),
    'ephemeral-storage': amount('disk', 'Mi'),
    [networkBandwidth]: amount('networkMbps', 'M'),
  };
  const containers = [{ name: 'main', resources: { requests } }];
  return { task: taskOf(record['id'] ?? '', 0, { containers }), arrival: 0 };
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

function quantityOf(record: CsvRecord, column: string, place: string): string {
  const text = record[column] ?? '';
  if (!isQuantity(text))
    throw new ApiError('BadRequest', `${place}: ${column}: ${JSON.stringify(text)} is not a valid quantity`);
  return text;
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
    `tasks request the resource ${JSON.stringify(unknown)}, which no node has; resource columns must match the nodes' resources: ${has}`,
  );
}
