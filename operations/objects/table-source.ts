/** Fetches objects in the API server's Table format: paginated lists, single objects, and watches. */

import { ApiError, type Status } from '../../api/meta/api-error.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { collectionPath, objectPath, withQuery } from '../../client/resource-path.ts';
import { lines } from '../../lib/terminal/lines.ts';
import { historicalReadParameters, type ObjectQuery } from './object-source.ts';

export interface TableColumn {
  name: string;
  type: string;
  format?: string;
  /** Columns with priority 0 are always shown. Others are shown only with `-o wide`. */
  priority?: number;
}

export interface TableRow {
  cells: unknown[];
  object: KubeObject;
}

export interface Table {
  columns: TableColumn[];
  rows: TableRow[];
  resourceVersion: string;
}

export interface Query extends ObjectQuery {
  /** Whether rows include the full object instead of only its metadata. */
  wholeObjects?: boolean;
}

interface WireTable {
  kind?: string;
  metadata?: { resourceVersion?: string; continue?: string };
  columnDefinitions?: TableColumn[];
  rows?: TableRow[];
}

const tableAccept = 'application/json;as=Table;v=v1;g=meta.k8s.io,application/json';

export async function fetchTable({ client }: { client: Pick<Client, 'raw'> }, query: Query): Promise<Table> {
  const table: Table = { columns: [], rows: [], resourceVersion: '' };
  let from: string | undefined;
  do {
    const page = (await client.raw(pagePath(query, from), { accept: tableAccept })) as WireTable;
    if (page.kind !== 'Table') throw new ApiError('NotAcceptable', 'the server did not respond with a Table');
    if (table.columns.length === 0) table.columns = page.columnDefinitions ?? [];
    // Avoid push(...rows), because thousands of arguments overflow the stack.
    table.rows = table.rows.concat(page.rows ?? []);
    table.resourceVersion = page.metadata?.resourceVersion ?? table.resourceVersion;
    from = page.metadata?.continue || undefined;
  } while (from !== undefined);
  return table;
}

function pagePath(query: Query, from: string | undefined): string {
  const { resource, name, namespace, wholeObjects = false, pageSize = 500 } = query;
  const includeObject = wholeObjects ? 'Object' : undefined;
  if (name !== undefined)
    return withQuery(objectPath(resource, { namespace: query.namespace, name }), {
      includeObject,
      ...historicalReadParameters(query),
    });
  return withQuery(collectionPath(resource, namespace), {
    ...selectorsOf(query),
    includeObject,
    limit: pageSize > 0 ? pageSize : undefined,
    // A query can ask for the objects as they were at a past revision. Send that revision only with the first
    // page. For later pages, the continue token already encodes it.
    ...(from === undefined ? historicalReadParameters(query) : { continue: from }),
  });
}

function selectorsOf({ labelSelector, fieldSelector }: Query): Record<string, string | undefined> {
  return { labelSelector, fieldSelector };
}

/** A watch event for one object, as a table row. */
export interface RowEvent {
  type: 'ADDED' | 'MODIFIED' | 'DELETED';
  columns: TableColumn[];
  row: TableRow;
}

/**
 * Yields the changes after `resourceVersion` until the server closes the watch. Throws ApiError Expired if
 * that version was compacted.
 */
export async function* watchTable(
  { client }: { client: Client },
  query: Query,
  { resourceVersion, signal }: { resourceVersion: string; signal: AbortSignal },
): AsyncGenerator<RowEvent> {
  const fieldSelector = query.name === undefined ? query.fieldSelector : `metadata.name=${query.name}`;
  const path = withQuery(collectionPath(query.resource, query.namespace), {
    ...selectorsOf(query),
    fieldSelector,
    includeObject: query.wholeObjects ? 'Object' : undefined,
    watch: true,
    resourceVersion,
  });
  let columns: TableColumn[] = [];
  for await (const line of lines(client.stream(path, signal, tableAccept))) {
    const event = JSON.parse(line) as { type: RowEvent['type'] | 'BOOKMARK' | 'ERROR'; object: WireTable };
    if (event.type === 'ERROR') throw ApiError.fromStatus(event.object as Partial<Status>, 500);
    if (event.type === 'BOOKMARK') continue;
    if (event.object.columnDefinitions?.length) columns = event.object.columnDefinitions;
    for (const row of event.object.rows ?? []) yield { type: event.type, columns, row };
  }
}
