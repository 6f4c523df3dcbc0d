/**
 * Defines a kind that exists so that Kubernetes clients can store and read its objects, for example from
 * manifests. The kind's schema is derived from its protobuf message definition.
 */
import type { KubeObject } from '../../meta/object-meta.ts';
import {
  ageColumn,
  type Column,
  defineKind,
  type KindDefinition,
  nameColumn,
  type Strategy,
  textColumn,
} from '../define-kind.ts';
import type { KindNames } from '../names.ts';
import { kindShape } from '../protobuf/message-schema.ts';

interface MessageKind<T extends KubeObject> extends Strategy<T> {
  description: string;
  /** The columns that `gantry get` shows for this kind, between the Name and Age columns. */
  columns?: readonly (readonly [name: string, description: string, cell: Column<T>['cell']])[];
  selectableFields?: KindDefinition<T>['selectableFields'];
}

export function messageKind<T extends KubeObject>(
  names: KindNames,
  { description, columns = [], selectableFields = {}, ...strategy }: MessageKind<T>,
): KindDefinition<T> {
  const schema = kindShape(names, description);
  return defineKind<T>({
    ...names,
    schema,
    columns: [
      nameColumn,
      ...columns.map(([name, about, cell]) =>
        textColumn(name, about, (object: T, nowMs: number) => cell(object, nowMs) ?? ''),
      ),
      ageColumn,
    ],
    selectableFields,
    strategy,
  });
}

/** Formats a table cell, showing `<none>` for an empty value as kubectl does. */
export const cellOrNone = (value: unknown): string =>
  value === undefined || value === '' ? '<none>' : String(value);
