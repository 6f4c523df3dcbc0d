/**
 * Builds the Table responses that `kubectl get` prints. The server computes the cells so that all clients
 * display a kind identically. Also builds PartialObjectMetadata for clients that need only metadata.
 */

import { humanDuration } from '../../../lib/duration.ts';
import type { Column } from '../../kinds/define-kind.ts';
import type { AnyObject, ListMeta } from '../../meta/object-meta.ts';
import type { ServedKind } from '../objects/kind-table.ts';
import { normalForm } from '../protobuf/normal-form.ts';
import { withoutState } from './hidden-state.ts';
import type { IncludeObject, ObjectForm } from './negotiate.ts';

export interface TableOptions extends ObjectForm {
  includeObject: IncludeObject;
  version?: 'v1' | 'v1beta1';
  /** The current time, used to compute age columns. */
  nowMs: number;
  listMeta?: ListMeta;
  /** Whether to include the column definitions. False after the first event of a watch. */
  withColumns?: boolean;
}

interface Table {
  kind: 'Table';
  apiVersion: string;
  metadata: ListMeta;
  columnDefinitions: object[] | null;
  rows: object[];
}

export type Cell = string | number | boolean | null;

export function tableOf({ kind }: ServedKind, objects: readonly AnyObject[], options: TableOptions): Table {
  const { version = 'v1', listMeta, withColumns = true } = options;
  const only = objects.length === 1 ? objects[0] : undefined;
  return {
    kind: 'Table',
    apiVersion: `meta.k8s.io/${version}`,
    metadata: listMeta ?? { resourceVersion: only?.metadata.resourceVersion ?? '' },
    columnDefinitions: withColumns ? kind.columns.map(columnDefinition) : null,
    rows: objects.map((object) => rowOf(kind, object, options)),
  };
}

function rowOf(kind: ServedKind['kind'], object: AnyObject, options: TableOptions): object {
  return {
    cells: withAges(kind, cellsOf(kind, object, options.nowMs), options.nowMs),
    ...rowObject(object, options),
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

/** Returns the cells of a row, in which dates are still timestamps. */
export function cellsOf({ columns }: ServedKind['kind'], object: AnyObject, nowMs: number): Cell[] {
  return columns.map((column) => column.cell(object, nowMs) ?? null);
}

export function withAges({ columns }: ServedKind['kind'], cells: readonly Cell[], nowMs: number): Cell[] {
  return cells.map((cell, at) =>
    columns[at]?.type === 'date' && typeof cell === 'string' ? humanDuration(nowMs - Date.parse(cell)) : cell,
  );
}

export function rowObject(object: AnyObject, options: TableOptions): object {
  if (options.includeObject === 'None') return {};
  if (options.includeObject === 'Metadata') return { object: partialMetadata(object, options) };
  const shown = options.hidesState ? withoutState(object) : object;
  return { object: options.isNormal ? normalForm(shown) : shown };
}

export function partialMetadata(
  object: AnyObject,
  { version = 'v1', isNormal, hidesState }: Pick<TableOptions, 'version' | keyof ObjectForm>,
): Pick<AnyObject, 'apiVersion' | 'kind' | 'metadata'> {
  const { apiVersion, kind, metadata } = hidesState ? withoutState(object) : object;
  return {
    kind: 'PartialObjectMetadata',
    apiVersion: `meta.k8s.io/${version}`,
    metadata: isNormal ? normalForm({ apiVersion, kind, metadata }).metadata : metadata,
  };
}
