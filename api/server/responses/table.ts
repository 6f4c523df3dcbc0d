/**
 * Tables: what `kubectl get` prints. The server computes the cells, so that every client shows a kind in
 * the same way. Also PartialObjectMetadata, the form for clients that only want metadata.
 */

import { humanDuration } from '../../../lib/duration.ts';
import type { Column } from '../../kinds/define-kind.ts';
import type { AnyObject, ListMeta } from '../../meta/object-meta.ts';
import type { ServedKind } from '../objects/kind-table.ts';
import type { IncludeObject } from './negotiate.ts';

export interface TableOptions {
  includeObject: IncludeObject;
  version?: 'v1' | 'v1beta1';
  /** The server's time, for ages. */
  nowMs: number;
  listMeta?: ListMeta;
  /** False from the second event of a watch on: the client knows the columns by then. */
  withColumns?: boolean;
}

type Cell = string | number | boolean | null;

export function tableOf({ kind }: ServedKind, objects: readonly AnyObject[], options: TableOptions): object {
  const { version = 'v1', listMeta, withColumns = true } = options;
  const only = objects.length === 1 ? objects[0] : undefined;
  return {
    kind: 'Table',
    apiVersion: `meta.k8s.io/${version}`,
    metadata: listMeta ?? { resourceVersion: only?.metadata.resourceVersion ?? '' },
    columnDefinitions: withColumns ? kind.columns.map(columnDefinition) : null,
    rows: objects.map((object) => ({
      cells: kind.columns.map((column) => cellOf(column, object, options.nowMs)),
      ...rowObject(object, options),
    })),
  };
}

function columnDefinition({ name, type, format, description, priority }: Column<AnyObject>): object {
  return {
    name,
    type: type === 'date' ? 'string' : type,
    format: format ?? '',
    description,
    priority: priority ?? 0,
  };
}

function cellOf(column: Column<AnyObject>, object: AnyObject, nowMs: number): Cell {
  const cell = column.cell(object, nowMs) ?? null;
  return column.type === 'date' && typeof cell === 'string' ? humanDuration(nowMs - Date.parse(cell)) : cell;
}

function rowObject(object: AnyObject, { includeObject, version = 'v1' }: TableOptions): object {
  if (includeObject === 'None') return {};
  return { object: includeObject === 'Object' ? object : partialMetadata(object, version) };
}

export function partialMetadata(object: AnyObject, version: 'v1' | 'v1beta1' = 'v1'): object {
  return {
    kind: 'PartialObjectMetadata',
    apiVersion: `meta.k8s.io/${version}`,
    metadata: object.metadata,
  };
}

export function partialMetadataList(
  objects: readonly AnyObject[],
  listMeta: ListMeta,
  version: 'v1' | 'v1beta1' = 'v1',
): object {
  return {
    kind: 'PartialObjectMetadataList',
    apiVersion: `meta.k8s.io/${version}`,
    metadata: listMeta,
    items: objects.map((object) => partialMetadata(object, version)),
  };
}
