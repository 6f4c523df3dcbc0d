/** The stream behind `gantry get --watch`: the current rows of a table, then each change. */
import { concat, defer, filter, map, type Observable, of, switchMap, takeUntil, tap } from 'rxjs';
import { transientReasons } from '../objects/object-wait.ts';
import { fetchTable, type Query, type RowEvent, watchTable } from '../objects/table-source.ts';
import { aborted, type Disconnected, reconnect, request, type WatchContext } from './streams.ts';

export interface RowsChanged {
  type: 'rows';
  events: RowEvent[];
}

const retryMs = 1000;

/**
 * Streams the row changes for a table of objects that is being watched. The stream first emits all current
 * rows.
 *
 * If the watch connection to the API server closes, the stream continues: it lists the objects again, and
 * emits only the rows that changed meanwhile. It also emits `disconnected` once for each API server outage.
 *
 * The stream completes when the caller cancels it through the context's AbortSignal. It fails if the first
 * list request fails.
 */
export function tableChanges(context: WatchContext, query: Query): Observable<RowsChanged | Disconnected> {
  const listAndWatch = defer(() => fetchTable(context, query)).pipe(
    switchMap(({ columns, rows, resourceVersion }) =>
      concat(
        of(rows.map((row): RowEvent => ({ type: 'ADDED', columns, row }))),
        request((signal) => watchTable(context, query, { resourceVersion, signal })).pipe(
          map((event) => [event]),
        ),
      ),
    ),
  );
  return defer(() => {
    const versions = new Map<string, string>();
    let previous: 'rows' | 'disconnected' | undefined;
    return listAndWatch.pipe(
      map((events): RowsChanged => ({ type: 'rows', events: events.filter((one) => record(one, versions)) })),
      reconnect(context.clock, retryMs, [...transientReasons, 'InternalError']),
      tap((change) => {
        if (change.type === 'disconnected' && previous === undefined) throw change.error;
      }),
      filter(({ type }) => {
        const isSameOutage = type === 'disconnected' && previous === type;
        previous = type;
        return !isSameOutage;
      }),
      takeUntil(aborted(context.signal)),
    );
  });
}

/**
 * Stores the row's resourceVersion in `versions`, keyed by the object's UID. Returns false if the watch event
 * is a duplicate of an event that was already emitted.
 */
function record({ type, row: { object } }: RowEvent, versions: Map<string, string>): boolean {
  const { uid = object.metadata.name, resourceVersion = '' } = object.metadata;
  if (type === 'DELETED') return versions.delete(uid);
  if (versions.get(uid) === resourceVersion) return false;
  versions.set(uid, resourceVersion);
  return true;
}
