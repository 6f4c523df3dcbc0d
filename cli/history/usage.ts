/**
 * `gantry usage`: reports resource consumption in core-hours, GiB-hours and GPU-hours, grouped by queue, job or
 * namespace. For CPU and memory, it shows both the reserved and the used amounts. Running tasks are always
 * counted. A finished task is counted as long as it is listed in the journal (the API server's log of changes and task events).
 */

import type { JournalEntry } from '../../api/kinds/history/journal-entry.ts';
import { queueLabel } from '../../api/kinds/jobs/job-labels.ts';
import { names } from '../../api/kinds/names.ts';
import { Task } from '../../api/kinds/resources.ts';
import { accountedResources } from '../../api/kinds/tasks/task-accounting.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { csvText } from '../../lib/csv-text.ts';
import { groupBy } from '../../lib/group-by.ts';
import { dayText } from '../../lib/terminal/local-time.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { journalOf } from '../../operations/history/journal.ts';
import { countTerminations } from '../../operations/history/terminations.ts';
import type { CommandFunction } from '../command.ts';
import { exitCodes } from '../output/failure.ts';
import { parsePastTime } from './parse-time.ts';
import { costOf, parsePrices } from './prices.ts';

export interface UsageOptions {
  by: string;
  from: string;
  to?: string;
  month?: boolean;
  prices?: string;
  terminations?: boolean;
  allNamespaces?: boolean;
  output?: string;
}

/**
 * One run of a task on a node. Times are in Unix milliseconds. In `reserved` and `used`, CPU is in millicores
 * and memory is in bytes.
 */
interface TaskRun extends Pick<JournalEntry, 'namespace' | 'job' | 'queue'> {
  startMs: number;
  endMs: number;
  reserved: Amounts;
  used?: Amounts;
}

type Amounts = NonNullable<JournalEntry['reserved']>;

interface Sum {
  tasks: number;
  reserved: Amounts;
  used: Amounts;
}

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;

const groups: Readonly<Record<string, (task: Pick<JournalEntry, 'namespace' | 'job' | 'queue'>) => string>> =
  {
    namespace: ({ namespace = '' }) => namespace,
    queue: ({ queue = '<none>' }) => queue,
    job: ({ namespace, job }) => (job ? `${namespace}/${job}` : '<none>'),
  };

/** Sorts rows by their first column, and removes the namespace there from each job whose name is unique without it. */
function withShortNames(rows: readonly string[][]): string[][] {
  const shortOf = (group: string): string => group.slice(group.indexOf('/') + 1);
  const namesakes = groupBy([...new Set(rows.map(([group = '']) => group))], shortOf);
  return rows
    .map(([group = '', ...rest]) => [
      namesakes.get(shortOf(group))!.length > 1 ? group : shortOf(group),
      ...rest,
    ])
    .sort(([left = ''], [right = '']) => Number(left > right) - Number(left < right));
}

export const usage: CommandFunction<UsageOptions> = async (context, _args, options) => {
  const { io, clock, signal } = context;
  const { by, output } = options;
  if (by !== 'day' && !Object.hasOwn(groups, by))
    throw new UsageError('--by: expected queue, job, namespace or day');
  if (output !== undefined && output !== 'csv') throw new UsageError('-o: expected csv');
  const prices = options.prices === undefined ? undefined : parsePrices(options.prices);
  if (prices && options.terminations) throw new UsageError('--prices cannot be combined with --terminations');
  const nowMs = clock.now();
  const session = await context.session();
  const fromMs = options.month ? startOfMonth(nowMs) : parsePastTime(options.from, '--from', nowMs);
  const toMs = options.to === undefined ? nowMs : parsePastTime(options.to, '--to', nowMs);
  const scope = options.allNamespaces ? {} : { namespace: session.namespace };
  if (options.terminations) {
    const query = { from: fromMs, to: toMs, kind: names.Task.kind, ...scope };
    io.out(await terminationReport(journalOf(session.client, query, signal), options));
    return exitCodes.ok;
  }
  const stays: TaskRun[] = [];
  // Read the journal up to the present, not just to the end of the requested time range. A finished task's
  // usage comes from the journal entry that records its termination. For a task that ran during the range,
  // that entry may be dated after the range.
  for await (const entry of journalOf(
    session.client,
    { from: fromMs, kind: names.Task.kind, ...scope },
    signal,
  ))
    stays.push(...finishedTaskRun(entry));
  const { items } = await session.client.list(Task, scope);
  stays.push(...items.flatMap((task) => runningTaskRun(task, nowMs)));
  const sums = new Map<string, Sum>();
  for (const stay of stays)
    for (const [group, part] of partsOf(stay, { by, fromMs, toMs })) add(sums, group, part);
  const rows = withShortNames(
    [...sums].map(([group, sum]) => [
      ...rowOf(group, sum),
      ...(prices ? [costOf(sum.reserved, prices).toFixed(2)] : []),
    ]),
  );
  const head = [by.toUpperCase(), 'TASKS', 'CPU-HOURS', 'USED', 'GIB-HOURS', 'USED', 'GPU-HOURS'];
  if (output === 'csv') {
    const named = [by, 'tasks', 'cpu_hours', 'cpu_hours_used', 'gib_hours', 'gib_hours_used', 'gpu_hours'];
    io.out(csvText([prices ? [...named, 'cost'] : named, ...rows]));
  } else io.out(formatTable([prices ? [...head, 'COST'] : head, ...rows]));
  return exitCodes.ok;
};

async function terminationReport(
  entries: AsyncIterable<JournalEntry>,
  { by, output }: UsageOptions,
): Promise<string> {
  const counts = await countTerminations(entries, groups[by] ?? (({ time }) => dayText(new Date(time))));
  const rows = withShortNames(counts.map(({ group, cause, tasks }) => [group, cause, String(tasks)]));
  return output === 'csv'
    ? csvText([[by, 'cause', 'tasks'], ...rows])
    : formatTable([[by.toUpperCase(), 'CAUSE', 'TASKS'], ...rows]);
}

function startOfMonth(nowMs: number): number {
  const date = new Date(nowMs);
  return new Date(date.getFullYear(), date.getMonth(), 1).getTime();
}

function finishedTaskRun({
  time,
  what,
  startTime,
  reserved,
  used,
  namespace,
  job,
  queue,
}: JournalEntry): TaskRun[] {
  if (what !== 'Ended' || startTime === undefined || !reserved) return [];
  const whose = { ...(namespace ? { namespace } : {}), ...(job ? { job } : {}), ...(queue ? { queue } : {}) };
  return [{ ...whose, startMs: Date.parse(startTime), endMs: Date.parse(time), reserved, used }];
}

function runningTaskRun(task: Task, nowMs: number): TaskRun[] {
  const { metadata, spec, status } = task;
  if (status.startTime === undefined || isTerminal(status.phase)) return [];
  const queue = metadata.labels?.[queueLabel];
  return [
    {
      ...(metadata.namespace === undefined ? {} : { namespace: metadata.namespace }),
      ...(spec.job === undefined ? {} : { job: spec.job }),
      ...(queue === undefined ? {} : { queue }),
      ...accountedResources(task),
      startMs: Date.parse(status.startTime),
      endMs: nowMs,
    },
  ];
}

/**
 * Clips a task's run to the requested time range. Yields the result with the name of the usage report row
 * that it counts toward, such as the task's namespace, queue or job. With `--by day`, splits the run at
 * midnight and yields one part per day.
 */
function* partsOf(
  stay: TaskRun,
  { by, fromMs, toMs }: { by: string; fromMs: number; toMs: number },
): Generator<[string, TaskRun]> {
  const startMs = Math.max(stay.startMs, fromMs);
  const endMs = Math.min(stay.endMs, toMs);
  if (endMs <= startMs) return;
  if (by !== 'day') return yield [groups[by]!(stay), { ...stay, startMs, endMs }];
  for (let from = startMs; from < endMs; ) {
    const day = new Date(from);
    day.setHours(0, 0, 0, 0);
    const next = new Date(day.getTime() + 1.5 * dayMs).setHours(0, 0, 0, 0);
    yield [dayText(day), { ...stay, startMs: from, endMs: Math.min(endMs, next) }];
    from = next;
  }
}

function add(sums: Map<string, Sum>, group: string, { startMs, endMs, reserved, used }: TaskRun): void {
  const sum: Sum = sums.get(group) ?? {
    tasks: 0,
    reserved: { cpu: 0, memory: 0 },
    used: { cpu: 0, memory: 0 },
  };
  const hours = (endMs - startMs) / hourMs;
  sum.tasks++;
  for (const resource of ['cpu', 'memory'] as const) {
    sum.reserved[resource] += reserved[resource] * hours;
    sum.used[resource] += (used?.[resource] ?? 0) * hours;
  }
  sum.reserved.gpus = (sum.reserved.gpus ?? 0) + (reserved.gpus ?? 0) * hours;
  sums.set(group, sum);
}

function rowOf(group: string, { tasks, reserved, used }: Sum): string[] {
  const cores = (amounts: Amounts): string => (amounts.cpu / 1000).toFixed(2);
  const gibibytes = (amounts: Amounts): string => (amounts.memory / 1024 ** 3).toFixed(2);
  const gpus = (reserved.gpus ?? 0).toFixed(2);
  return [group, String(tasks), cores(reserved), cores(used), gibibytes(reserved), gibibytes(used), gpus];
}
