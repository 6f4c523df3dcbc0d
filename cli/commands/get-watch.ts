/** `gantry get --watch`: prints the current objects, then one more row (or object) for each change. */

import { skip } from 'rxjs';
import { TableWriter } from '../../lib/terminal/table.ts';
import { healthReader } from '../../operations/objects/health-reader.ts';
import type { Query, RowEvent, TableColumn } from '../../operations/objects/table-source.ts';
import { volumeColumns, volumeRow } from '../../operations/volumes/volume-table.ts';
import { forEachInOrder } from '../../operations/watch/streams.ts';
import { tableChanges } from '../../operations/watch/table-changes.ts';
import type { CommandContext } from '../command.ts';
import { exitCodes } from '../output/failure.ts';
import { type GetOptions, viewOptions } from '../output/get-options.ts';
import { type OutputFormat, printObjects } from '../output/output-format.ts';
import { headerCells, rowCells } from '../output/table-view.ts';
import type { Session } from '../session.ts';

interface WatchCall {
  query: Query;
  format: OutputFormat;
  options: GetOptions;
  /** Whether the objects are claims, to be shown with the columns of `gantry get volumes`. */
  showsVolumes?: boolean;
}

/**
 * Prints changes until `context.signal` aborts. Rejects if the initial list fails or an error is not
 * retryable.
 */
export async function watchObjects(
  context: CommandContext,
  session: Session,
  call: WatchCall,
): Promise<number> {
  const query = { ...call.query, wholeObjects: call.showsVolumes || call.format.type !== 'table' };
  const show = presenter(context, session, call);
  const changes = tableChanges({ ...context, client: session.client }, query);
  await forEachInOrder(changes.pipe(skip(call.options.watchOnly ? 1 : 0)), async (change) => {
    if (change.type === 'rows') await show(change.events);
    else if (change.error.reason !== 'Expired')
      context.io.err(`Warning: ${change.error.message}; retrying\n`);
  });
  return exitCodes.ok;
}

type Show = (events: readonly RowEvent[]) => Promise<void>;

function presenter(
  context: CommandContext,
  { client }: Session,
  { query, format, options, showsVolumes }: WatchCall,
): Show {
  if (format.type === 'table') {
    const show = tablePresenter(context, options, format.wide);
    if (!showsVolumes) return show;
    return async (events) => {
      const nowMs = context.clock.now();
      const readHealth = healthReader(client, nowMs);
      const volumes: RowEvent[] = [];
      for (const { type, row } of events)
        volumes.push({ type, columns: volumeColumns, row: await volumeRow(row, readHealth, nowMs) });
      await show(volumes);
    };
  }
  const { resource } = query;
  return async (events) => {
    for (const { row } of events) {
      if (format.type === 'yaml') context.io.out('---\n');
      await printObjects(context.io, [{ resource, object: row.object as never }], {
        format,
        single: true,
        noHeaders: true,
        showManagedFields: options.showManagedFields === true,
      });
    }
  };
}

function tablePresenter({ io, clock }: CommandContext, options: GetOptions, wide: boolean): Show {
  const writer = new TableWriter((text) => io.out(text));
  let columns: TableColumn[] | undefined;
  return async (events) => {
    const view = viewOptions(options, clock.now(), wide);
    const eventColumn = (word: string): string[] => (options.outputWatchEvents ? [word] : []);
    const rows = events.map((event) => [
      ...eventColumn(event.type),
      ...rowCells(columns ?? event.columns, event.row, { ...view, io }),
    ]);
    const withHeader = columns === undefined && options.headers && events[0];
    columns ??= events[0]?.columns;
    writer.rows(
      withHeader ? [[...eventColumn('EVENT'), ...headerCells(withHeader.columns, view)], ...rows] : rows,
    );
  };
}
