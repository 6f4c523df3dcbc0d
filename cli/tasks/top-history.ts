/**
 * `gantry top nodes|tasks|jobs --from 6h`: shows resource usage over a time range, from the API server's
 * metrics history.
 */
import type {
  Measure,
  MeasuredSeries,
  MeasurementScope,
  Measurements,
} from '../../api/kinds/history/measurements.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { withQuery } from '../../client/resource-path.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { checkName } from '../../operations/objects/target.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import type { MemberOptions } from '../fleet/read-members.ts';
import { parsePastTime } from '../history/parse-time.ts';
import { exitCodes } from '../output/failure.ts';

export interface TopOptions extends MemberOptions {
  selector?: string;
  sortBy?: string;
  headers?: boolean;
  allNamespaces?: boolean;
  containers?: boolean;
  from?: string;
  to?: string;
}

export const topJobs: CommandFunction<TopOptions> = (context, args, options) =>
  topPast(context, { of: 'job', name: args[0] }, { ...options, from: options.from ?? '1h' });

const minuteMs = 60_000;
/** The width of a sparkline, in characters. */
const steps = 24;

export async function topPast(
  context: CommandContext,
  { of, name }: { of: MeasurementScope; name: string | undefined },
  options: TopOptions & { from: string },
): Promise<number> {
  if (options.selector || options.containers)
    throw new UsageError(
      '-l and --containers cannot be combined with --from; usage history has no per-container view, and objects can only be selected by name',
    );
  const by = options.sortBy;
  if (by !== undefined && by !== 'cpu' && by !== 'memory')
    throw new UsageError(`--sort-by: expected cpu or memory, got ${JSON.stringify(by)}`);
  const range = timeRangeOf(options, context.clock.now());
  if (name !== undefined) checkName(name);
  const { client, namespace } = await context.session();
  const isAll = of === 'node' || (options.allNamespaces && name === undefined);
  const query = { of, ...range, name, namespace: isAll ? undefined : namespace };
  const { series } = (await client.raw(withQuery('/measurements', query))) as Measurements;
  const used = series.filter(({ values }) => values.cpu?.some((value) => value !== null));
  if (used.length === 0)
    throw new ApiError(
      'NotFound',
      `no metrics found for ${name === undefined ? `any ${of}` : `${of} ${name}`} in that time range`,
    );
  if (by) used.sort((left, right) => meanOf(right, by) - meanOf(left, by));
  const hasGpus = used.some(({ values }) => values.gpusMeasured ?? values.gpuMemory);
  const rows = used.map((each) => [
    ...(options.allNamespaces && each.namespace !== undefined ? [each.namespace] : []),
    each.name,
    ...cellsOf(each, 'cpu', (milli) => `${Math.round(milli)}m`),
    ...cellsOf(each, 'memory', (bytes) => `${Math.round(bytes / 1024 ** 2)}Mi`),
    ...(hasGpus ? gpuCells(each) : []),
  ]);
  const head = [
    ...(options.allNamespaces && of !== 'node' ? ['NAMESPACE'] : []),
    'NAME',
    'CPU(least)',
    'CPU(mean)',
    'CPU(most)',
    'CPU',
    'MEMORY(least)',
    'MEMORY(mean)',
    'MEMORY(most)',
    'MEMORY',
    ...(hasGpus ? ['GPU%(mean)', 'GPU-MEMORY(mean)'] : []),
  ];
  context.io.out(formatTable(options.headers === false ? rows : [head, ...rows]));
  return exitCodes.ok;
}

/** Returns the query parameters for `--from` and `--to`, with a step that suits a sparkline. */
export function timeRangeOf(options: TopOptions & { from: string }, nowMs: number) {
  const from = parsePastTime(options.from, '--from', nowMs);
  const to = options.to === undefined ? nowMs : parsePastTime(options.to, '--to', nowMs);
  if (from > to) throw new UsageError('--from is later than --to');
  return { from, to, step: `${Math.max(1, Math.ceil((to - from) / minuteMs / steps))}m` };
}

function cellsOf(
  { values }: MeasuredSeries,
  resource: 'cpu' | 'memory',
  format: (amount: number) => string,
): string[] {
  const numbers = (column: readonly (number | null)[] = []): number[] =>
    column.filter((value) => value !== null);
  const least = Math.min(...numbers(values[`${resource}Least`]));
  const most = Math.max(...numbers(values[`${resource}Most`]));
  return [...[least, meanOf({ values }, resource), most].map(format), sparkLine(values[resource] ?? [])];
}

function gpuCells(series: MeasuredSeries): string[] {
  const measured = meanOf(series, 'gpusMeasured');
  const hasMemory = series.values.gpuMemory?.some((value) => value !== null);
  return [
    measured > 0 ? `${Math.round((100 * meanOf(series, 'gpusBusy')) / measured)}%` : '-',
    hasMemory ? `${Math.round(meanOf(series, 'gpuMemory') / 1024 ** 2)}Mi` : '-',
  ];
}

function meanOf({ values }: Pick<MeasuredSeries, 'values'>, resource: Measure): number {
  const known = (values[resource] ?? []).filter((value) => value !== null);
  return known.reduce((sum, value) => sum + value, 0) / Math.max(1, known.length);
}

const levels = '▁▂▃▄▅▆▇█';

/** Draws a sparkline scaled from zero to the highest value. Missing samples are shown as spaces. */
export function sparkLine(values: readonly (number | null)[]): string {
  const most = Math.max(1, ...values.map((value) => value ?? 0));
  return values
    .map((value) => (value === null ? ' ' : levels[Math.round((value / most) * (levels.length - 1))]))
    .join('');
}
