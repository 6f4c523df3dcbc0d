/**
 * `gantry usage`: reports the core-hours, GiB-hours and GPU-hours that tasks reserved and used, by job, task, user,
 * queue, namespace or day. With `--details`, it also lists how each job or task ended, as Slurm's sacct does.
 */

import type { JournalEntry } from '../../api/kinds/history/journal-entry.ts';
import { names } from '../../api/kinds/names.ts';
import { csvText } from '../../lib/csv-text.ts';
import { counted } from '../../lib/plural.ts';
import { dayText } from '../../lib/terminal/local-time.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { journalOf } from '../../operations/history/journal.ts';
import { countTerminations } from '../../operations/history/terminations.ts';
import { usageRecords } from '../../operations/history/usage-records.ts';
import { usageGroups, usageRows } from '../../operations/history/usage-report.ts';
import type { CommandFunction } from '../command.ts';
import { exitCodes } from '../output/failure.ts';
import { parsePastTime } from './parse-time.ts';
import { parsePrices } from './prices.ts';
import { costColumn, detailColumns, gpuColumns, sumColumns } from './usage-columns.ts';

export interface UsageOptions {
  by: string;
  from: string;
  to?: string;
  month?: boolean;
  prices?: string;
  details?: boolean;
  terminations?: boolean;
  allNamespaces?: boolean;
  output?: string;
}

export const usage: CommandFunction<UsageOptions> = async (context, _args, options) => {
  const { io, clock, signal } = context;
  const { by, output, details = false } = options;
  checkOptions(options);
  const prices = options.prices === undefined ? undefined : parsePrices(options.prices);
  const nowMs = clock.now();
  const { client, namespace } = await context.session();
  const fromMs = options.month ? startOfMonth(nowMs) : parsePastTime(options.from, '--from', nowMs);
  const toMs = options.to === undefined ? undefined : parsePastTime(options.to, '--to', nowMs);
  const scope = options.allNamespaces ? {} : { namespace };
  if (options.terminations) {
    const query = { from: fromMs, to: toMs ?? nowMs, kind: names.Task.kind, ...scope };
    io.out(await terminationReport(journalOf(client, query, signal), options));
    return exitCodes.ok;
  }
  const withJobs = details && by === 'job';
  const { tasks, jobs } = await usageRecords(client, { ...scope, fromMs, nowMs, withJobs }, signal);
  const sums = usageRows(tasks, { by, fromMs, toMs: toMs ?? Infinity }, withJobs ? jobs : undefined);
  const hasGpuData = sums.some((row) => row.used.gpuSeconds > 0 || row.peakGpuMemoryBytes !== undefined);
  const columns = [
    ...sumColumns,
    ...(prices ? [costColumn(prices)] : []),
    ...(details ? detailColumns(nowMs) : []),
    ...(hasGpuData ? gpuColumns : []),
  ];
  const form = output === 'csv' ? 'csv' : 'table';
  const cells = sums.map((row) => [row.group, ...columns.map((column) => column.cells(row)[form])]);
  const rows = inOrder(cells, by);
  if (form === 'csv') io.out(csvText([[by, ...columns.map(({ csvName }) => csvName)], ...rows]));
  else io.out(formatTable([[by.toUpperCase(), ...columns.map(({ title }) => title)], ...rows]));
  const count = sums.filter(({ isEstimated }) => isEstimated).length;
  if (count > 0)
    io.err(
      `note: the used amounts in ${counted(count, 'row')} are partly estimates, because nodes did not report the totals of some tasks\n`,
    );
  return exitCodes.ok;
};

function checkOptions({ by, output, prices, details, terminations }: UsageOptions): void {
  if (by !== 'day' && !Object.hasOwn(usageGroups, by))
    throw new UsageError(`--by: expected ${Object.keys(usageGroups).join(', ')} or day`);
  if (output !== undefined && output !== 'csv') throw new UsageError('-o: expected csv');
  if (terminations && (prices !== undefined || details))
    throw new UsageError(`${details ? '--details' : '--prices'} cannot be combined with --terminations`);
  if (details && by !== 'job' && by !== 'task')
    throw new UsageError(
      `--details describes single jobs or tasks, not --by ${by}; use --by job or --by task`,
    );
}

/** Sorts rows by their first column, and removes the namespace from each job or task with a unique name. */
function inOrder(rows: readonly string[][], by: string): string[][] {
  const hasNamespace = by === 'job' || by === 'task';
  const shortOf = (group: string): string => (hasNamespace ? group.slice(group.indexOf('/') + 1) : group);
  const namesakes = Map.groupBy([...new Set(rows.map(([group = '']) => group))], shortOf);
  return rows
    .map(([group = '', ...rest]) => [
      namesakes.get(shortOf(group))!.length > 1 ? group : shortOf(group),
      ...rest,
    ])
    .sort(([left = ''], [right = '']) => Number(left > right) - Number(left < right));
}

async function terminationReport(
  entries: AsyncIterable<JournalEntry>,
  { by, output }: UsageOptions,
): Promise<string> {
  const counts = await countTerminations(entries, usageGroups[by] ?? (({ time }) => dayText(new Date(time))));
  const rows = inOrder(
    counts.map(({ group, cause, tasks }) => [group, cause, String(tasks)]),
    by,
  );
  return output === 'csv'
    ? csvText([[by, 'cause', 'tasks'], ...rows])
    : formatTable([[by.toUpperCase(), 'CAUSE', 'TASKS'], ...rows]);
}

function startOfMonth(nowMs: number): number {
  const date = new Date(nowMs);
  return new Date(date.getFullYear(), date.getMonth(), 1).getTime();
}
