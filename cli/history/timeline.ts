/**
 * `gantry timeline`: lists the changes, rescheduling and failures in a time range, for the cluster or for
 * specific objects.
 */

import { clockText, dayText } from '../../lib/terminal/local-time.ts';
import { printable } from '../../lib/terminal/output.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { queryTimeline, type TimelineQuery } from '../../operations/history/timeline.ts';
import type { CommandFunction } from '../command.ts';
import { exitCodes } from '../output/failure.ts';
import { parsePastTime } from './parse-time.ts';

export interface TimelineOptions {
  from: string;
  to?: string;
  allNamespaces?: boolean;
  warnings?: boolean;
  limit: string;
}

export const timeline: CommandFunction<TimelineOptions> = async (context, args, options) => {
  const { io, clock, signal } = context;
  const session = await context.session();
  const nowMs = clock.now();
  const from = parsePastTime(options.from, '--from', nowMs);
  const to = options.to === undefined ? nowMs : parsePastTime(options.to, '--to', nowMs);
  if (from > to) throw new UsageError('--from is later than --to');
  const limit = Number(options.limit);
  if (!Number.isInteger(limit) || limit < 1) throw new UsageError('--limit: expected a positive integer');
  const query: TimelineQuery = {
    targets: args,
    namespace: options.allNamespaces ? undefined : session.namespace,
    from,
    to,
    only: options.warnings ? 'warnings' : undefined,
    limit,
  };
  const { entries, total } = await queryTimeline(session, query, signal);
  if (total === 0) {
    io.err('No entries found in that time range.\n');
    return exitCodes.ok;
  }
  if (entries.length < total)
    io.err(
      `Showing the last ${entries.length} of ${total} entries; raise --limit, or filter by name or with --warnings.\n`,
    );
  const isLong = new Date(from).toDateString() !== new Date(nowMs).toDateString();
  const rows = entries.map((entry) => [
    timeText(entry.time, isLong),
    `${entry.kind.toLowerCase()}/${entry.name}`,
    ...(options.allNamespaces ? [entry.namespace ?? ''] : []),
    entry.what,
    entry.details,
  ]);
  const head = ['TIME', 'OBJECT', ...(options.allNamespaces ? ['NAMESPACE'] : []), 'WHAT', 'DETAILS'];
  io.out(printable(formatTable([head, ...rows]), io));
  return exitCodes.ok;
};

function timeText(time: string, isLong: boolean): string {
  const date = new Date(time);
  return isLong ? `${dayText(date)} ${clockText(date)}` : clockText(date);
}
