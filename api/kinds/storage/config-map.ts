/** ConfigMap (core/v1): configuration data as key-value pairs of text or bytes. */
import { isDeepStrictEqual } from 'node:util';
import type { Static } from 'typebox';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { configKeyError } from '../../meta/names.ts';
import { ageColumn, defineKind, integerColumn, nameColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { flag, objectShape, optional, stringMap } from '../shapes.ts';

const configMapShape = objectShape(
  names.ConfigMap,
  'A ConfigMap holds configuration data as key-value pairs.',
  {
    data: optional(stringMap('The configuration data, as text values.')),
    binaryData: optional(stringMap('Binary data, as base64-encoded values.')),
    immutable: optional(flag('If true, the data can no longer be changed.')),
  },
);

export type ConfigMap = Static<typeof configMapShape>;

export const configMapKind = defineKind<ConfigMap>({
  ...names.ConfigMap,
  schema: configMapShape,
  columns: [
    nameColumn,
    integerColumn(
      'Data',
      'Number of keys.',
      ({ data = {}, binaryData = {} }) => Object.keys(data).length + Object.keys(binaryData).length,
    ),
    ageColumn,
  ],
  strategy: {
    applyDefaults: ({ binaryData }) => joinLines(binaryData),
    validate: (map, old) => [
      ...keyedDataCauses('data', map.data),
      ...keyedDataCauses('binaryData', map.binaryData, isBase64),
      ...repeatedKeyCauses(map),
      ...immutableCauses(map, old, ['data', 'binaryData']),
      ...sizeCauses(dataBytes(map), old && dataBytes(old)),
    ],
  },
});

function repeatedKeyCauses({ data = {}, binaryData = {} }: ConfigMap): Cause[] {
  return Object.keys(binaryData).flatMap((key) =>
    causeIf(`data[${key}]`, Object.hasOwn(data, key) && 'duplicate of key present in binaryData'),
  );
}

/** The maximum total size of the values. It matches Kubernetes and fits in an etcd request. */
const maxDataBytes = 1024 * 1024;

/**
 * Checks that the total size of the values is within the limit. Objects stored before the limit was
 * introduced may already exceed it. Such an object can still be updated, as long as it does not grow.
 */
export function sizeCauses(bytes: number, bytesBefore = 0): Cause[] {
  if (bytes <= Math.max(maxDataBytes, bytesBefore)) return [];
  const message = `Too long: has ${bytes} bytes, and may not have more than ${maxDataBytes}`;
  return [{ field: 'data', message, reason: 'FieldValueTooLong' }];
}

function dataBytes({ data = {}, binaryData = {} }: Pick<ConfigMap, 'data' | 'binaryData'>): number {
  const text = Object.values(data).reduce((sum, value) => sum + Buffer.byteLength(value), 0);
  return text + base64Bytes(binaryData);
}

export function base64Bytes(data: Record<string, string> = {}): number {
  return Object.values(data).reduce((sum, value) => sum + Buffer.byteLength(value, 'base64'), 0);
}

/**
 * Validates the data of a ConfigMap or Secret. Keys must be valid file names, and values must pass `valueOk`.
 */
export function keyedDataCauses(
  field: string,
  data: Record<string, string> = {},
  valueOk: (value: string) => boolean = () => true,
): Cause[] {
  return Object.entries(data).flatMap(([key, value]): Cause[] => {
    // A mounted volume uses names such as `..data` for itself.
    const problem = key.startsWith('..') ? "must not start with '..'" : configKeyError(key);
    return causeIf(`${field}[${key}]`, problem ?? (!valueOk(value) && 'must be base64'));
  });
}

/** Removes line breaks from base64 values, where they are insignificant. */
export function joinLines(data: Record<string, string> = {}): void {
  for (const [key, value] of Object.entries(data))
    if (/[\r\n]/.test(value)) data[key] = value.replace(/[\r\n]/g, '');
}

export function isBase64(value: string): boolean {
  return value.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(value);
}

/** Rejects changes to `fields`, and to `immutable` itself, if the old object has `immutable` set. */
export function immutableCauses<T extends { immutable?: boolean }>(
  object: T,
  old: T | undefined,
  fields: readonly (keyof T & string)[],
): Cause[] {
  if (!old?.immutable) return [];
  return [...fields, 'immutable' as const]
    .filter((field) => !isDeepStrictEqual(object[field as keyof T], old[field as keyof T]))
    .map((field) => ({
      field,
      message: 'field is immutable when `immutable` is set',
      reason: 'FieldValueForbidden' as const,
    }));
}
