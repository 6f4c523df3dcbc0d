/** Keeps a copy of one API collection up to date, by list and watch. */

import { catchError, concat, EMPTY, filter, map, type Observable, of, repeat, switchMap } from 'rxjs';
import { hasReason } from '../../../api/meta/api-error.ts';
import { matchesLabels, type Requirement } from '../../../api/meta/label-selector.ts';
import { type AnyObject, keyOf } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import { collectionPath, withQuery } from '../../../client/resource-path.ts';
import type { Clock } from '../../../lib/clock.ts';
import { readAll } from '../../../lib/read-all.ts';
import type { ApiResource } from '../../../operations/objects/discovery.ts';
import { fetchTable, type TableColumn, watchTable } from '../../../operations/objects/table-source.ts';
import { after, request } from '../../../operations/watch/streams.ts';
import type { Selection } from '../../protocol/live.ts';
import { shownObject } from '../objects/shown-object.ts';

export interface CollectionQuery extends Selection {
  resource: ApiResource;
  /** Whether to also read the columns of `gantry get`. This costs the API server much more. */
  asTable?: boolean;
  metadataOnly?: boolean;
  /** Whether to list repeatedly instead of watching. */
  isPolled?: boolean;
  /** The namespaces to leave out. */
  omitted?: readonly string[];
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
  /** The namespaces that are left out, because the collection would be too large. */
  omitted: readonly string[];
}

interface Listing {
  columns: TableColumn[];
  rows: Item[];
  changes: Observable<{ type: string; row: Item }>;
}

type Reader = Pick<Client, 'raw'>;

const relistMs = 500;
/** How often to list a kind that has no watch, such as metrics, or that the viewer may not watch. */
const pollMs = 15_000;

/**
 * Emits the collection after the list and after each change. Fails if a request fails, or if `onSize` throws.
 * `onSize` receives the approximate size of the collection as JSON, even while a list is still arriving.
 */
export function watchCollection(
  client: Client,
  query: CollectionQuery,
  { clock, onSize }: { clock: Clock; onSize: (bytes: number) => void },
): Observable<Collection> {
  const { resource, omitted = [] } = query;
  const selected = { ...query, fieldSelector: fieldSelectorOf(query) };
  const { apiVersion, kind } = resource;
  const canWatch = !query.isPolled && resource.verbs.includes('watch');
  const itemOf = ({ object, cells }: Item): Item => ({
    object: shownObject({ ...object, apiVersion, kind }),
    cells,
  });
  let bytes = 0;
  const listing = request(async (signal) => {
    let received = 0;
    const reader = meteredReader(client, signal, (length) => {
      received += length;
      onSize(Math.max(bytes, received));
    });
    const listed = await (query.asTable || query.metadataOnly ? listTable : listObjects)(
      client,
      selected,
      reader,
    );
    bytes = received;
    return listed;
  });
  return listing.pipe(
    switchMap(({ columns, rows, changes }) => {
      onSize(bytes);
      const items = new Map(rows.map((row) => [keyOf(row.object), itemOf(row)]));
      const collection = { resource, columns, items, omitted };
      const updates = changes.pipe(
        map(({ type, row }) => {
          const key = keyOf(row.object);
          const item = type === 'DELETED' ? undefined : itemOf(row);
          bytes = Math.max(0, bytes + sizeOf(item) - sizeOf(items.get(key)));
          onSize(bytes);
          if (item) items.set(key, item);
          else items.delete(key);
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

export function fieldSelectorOf({ fieldSelector, omitted = [] }: CollectionQuery): string | undefined {
  const terms = [fieldSelector, ...omitted.map((name) => `metadata.namespace!=${name}`)];
  return terms.filter(Boolean).join(',') || undefined;
}

/** Returns a view of one namespace and selector. It filters lazily, because most updates are never displayed. */
export function narrowed(
  { resource, columns, items }: Collection,
  namespace: string,
  labels: readonly Requirement[],
): Collection {
  return {
    resource,
    columns,
    omitted: [],
    get items() {
      const own = new Map<string, Item>();
      items.forEach((item, key) => {
        const { metadata } = item.object;
        if (metadata.namespace === namespace && matchesLabels(labels, metadata.labels)) own.set(key, item);
      });
      return own;
    },
  };
}

function sizeOf(item: Item | undefined): number {
  return item ? JSON.stringify(item).length : 0;
}

/** Reports each chunk of a response, so that the caller can refuse a large list before it is all in memory. */
function meteredReader(client: Client, signal: AbortSignal, onChunk: (length: number) => void): Reader {
  return {
    async raw(path, options) {
      const body = await readAll(
        client.stream(path, signal, options?.accept ?? 'application/json'),
        (length) => {
          signal.throwIfAborted();
          onChunk(length);
        },
      );
      return JSON.parse(body.toString());
    },
  };
}

async function listObjects(client: Client, query: CollectionQuery, reader: Reader): Promise<Listing> {
  const { resource, namespace, labelSelector, fieldSelector } = query;
  const scope = { namespace, labelSelector, fieldSelector };
  const path = withQuery(collectionPath(resource, namespace), { labelSelector, fieldSelector });
  const { items, metadata } = (await reader.raw(path)) as {
    items: AnyObject[];
    metadata: { resourceVersion: string };
  };
  const changes = request((signal) =>
    client.watch(resource, { ...scope, resourceVersion: metadata.resourceVersion, signal }),
  ).pipe(
    filter(({ type }) => type !== 'BOOKMARK'),
    map(({ type, object }) => ({ type, row: { object: object as AnyObject } })),
  );
  return { columns: [], rows: items.map((object) => ({ object })), changes };
}

async function listTable(client: Client, query: CollectionQuery, reader: Reader): Promise<Listing> {
  const whole = { ...query, wholeObjects: !query.metadataOnly };
  try {
    const { columns, rows, resourceVersion } = await fetchTable({ client: reader }, whole);
    return {
      columns,
      rows,
      changes: request((signal) => watchTable({ client }, whole, { resourceVersion, signal })),
    };
  } catch (error) {
    // Aggregated APIs need not support tables.
    if (hasReason(error, 'NotAcceptable')) return listObjects(client, query, reader);
    throw error;
  }
}
