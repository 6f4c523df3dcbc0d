/** Keeps a copy of one API collection up to date, by list and watch. */
import { catchError, concat, defer, EMPTY, filter, map, type Observable, of, repeat, switchMap } from 'rxjs';
import { hasReason } from '../../../api/meta/api-error.ts';
import { type AnyObject, keyOf } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import type { Clock } from '../../../lib/clock.ts';
import type { ApiResource } from '../../../operations/objects/discovery.ts';
import { fetchTable, type TableColumn, watchTable } from '../../../operations/objects/table-source.ts';
import { after, request } from '../../../operations/watch/streams.ts';
import type { Selection } from '../../protocol/live.ts';
import { shownObject } from '../objects/shown-object.ts';

export interface CollectionQuery extends Selection {
  resource: ApiResource;
  /** Whether to also read the columns of `gantry get`. This costs the API server much more. */
  asTable?: boolean;
  /** Whether to list repeatedly instead of watching. */
  isPolled?: boolean;
}

export interface Item {
  object: AnyObject;
  cells?: unknown[] | undefined;
}

export interface Collection {
  resource: ApiResource;
  columns: TableColumn[];
  /** The objects by namespace and name. The map is updated in place. */
  items: ReadonlyMap<string, Item>;
}

interface Listing {
  columns: TableColumn[];
  rows: Item[];
  changes: Observable<{ type: string; row: Item }>;
}

const relistMs = 500;
/** How often to list a kind that has no watch, such as metrics, or that the viewer may not watch. */
const pollMs = 15_000;

/** Emits the collection after the list and after each change. Fails if a request fails. */
export function watchCollection(
  client: Client,
  query: CollectionQuery,
  clock: Clock,
): Observable<Collection> {
  const { resource } = query;
  const { apiVersion, kind } = resource;
  const canWatch = !query.isPolled && resource.verbs.includes('watch');
  const itemOf = ({ object, cells }: Item): Item => ({
    object: shownObject({ ...object, apiVersion, kind }),
    cells,
  });
  const listing = query.asTable
    ? defer(() => listTable(client, query))
    : request((signal) => listObjects(client, query, signal));
  return listing.pipe(
    switchMap(({ columns, rows, changes }) => {
      const items = new Map(rows.map((row) => [keyOf(row.object), itemOf(row)]));
      const collection = { resource, columns, items };
      const updates = changes.pipe(
        map(({ type, row }) => {
          if (type === 'DELETED') items.delete(keyOf(row.object));
          else items.set(keyOf(row.object), itemOf(row));
          return collection;
        }),
      );
      return concat(of(collection), canWatch ? updates : EMPTY);
    }),
    catchError((error: unknown) => {
      if (hasReason(error, 'Expired', 'Gone')) return EMPTY;
      throw error;
    }),
    repeat({ delay: () => after(clock, canWatch ? relistMs : pollMs) }),
  );
}

async function listObjects(client: Client, query: CollectionQuery, signal?: AbortSignal): Promise<Listing> {
  const { resource, namespace, labelSelector, fieldSelector } = query;
  const scope = { namespace, labelSelector, fieldSelector };
  const { items, metadata } = await client.list(resource, { ...scope, signal });
  const changes = request((signal) =>
    client.watch(resource, { ...scope, resourceVersion: metadata.resourceVersion, signal }),
  ).pipe(
    filter(({ type }) => type !== 'BOOKMARK'),
    map(({ type, object }) => ({ type, row: { object: object as AnyObject } })),
  );
  return { columns: [], rows: items.map((object) => ({ object })), changes };
}

async function listTable(client: Client, query: CollectionQuery): Promise<Listing> {
  const whole = { ...query, wholeObjects: true };
  try {
    const { columns, rows, resourceVersion } = await fetchTable({ client }, whole);
    return {
      columns,
      rows,
      changes: request((signal) => watchTable({ client }, whole, { resourceVersion, signal })),
    };
  } catch (error) {
    // Aggregated APIs need not support tables.
    if (hasReason(error, 'NotAcceptable')) return listObjects(client, query);
    throw error;
  }
}
