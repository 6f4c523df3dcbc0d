/**
 * Secret (core/v1): confidential data as key-value pairs. For convenience, clients may write values as plain
 * text in `stringData`. That field is never returned.
 */
import type { Static } from 'typebox';
import { ageColumn, defineKind, integerColumn, nameColumn, textColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { flag, objectShape, optional, stringMap, text, withDefault } from '../shapes.ts';
import {
  base64Bytes,
  immutableCauses,
  isBase64,
  joinLines,
  keyedDataCauses,
  sizeCauses,
} from './config-map.ts';

const secretShape = objectShape(
  names.Secret,
  {
    data: optional(stringMap('The secret data, as base64-encoded values.')),
    stringData: optional(
      stringMap('Secret data as plain text. Write-only: it is merged into data and never returned.'),
    ),
    type: withDefault(text('The type of the Secret, which indicates how its data is used.'), 'Opaque'),
    immutable: optional(flag('If true, the data can no longer be changed.')),
  },
  'A Secret holds confidential data as key-value pairs.',
);

export type Secret = Static<typeof secretShape>;

export const secretKind = defineKind<Secret>({
  ...names.Secret,
  description: 'A Secret holds confidential data as key-value pairs.',
  schema: secretShape,
  statusSubresource: false,
  selectableFields: { type: ({ type }) => type },
  columns: [
    nameColumn,
    textColumn('Type', 'The type of the Secret.', ({ type }) => type),
    integerColumn('Data', 'Number of keys.', ({ data = {} }) => Object.keys(data).length),
    ageColumn,
  ],
  strategy: {
    applyDefaults: mergeStringData,
    validate: (secret, old) => [
      ...keyedDataCauses('data', secret.data, isBase64),
      ...immutableCauses(secret, old, ['data']),
      ...sizeCauses(base64Bytes(secret.data), old && base64Bytes(old.data)),
      ...(old && old.type !== secret.type
        ? [{ field: 'type', message: 'field is immutable', reason: 'FieldValueForbidden' as const }]
        : []),
    ],
  },
});

function mergeStringData(draft: Secret): void {
  joinLines(draft.data);
  if (!draft.stringData) return;
  const encoded = Object.entries(draft.stringData).map(([key, value]) => [
    key,
    Buffer.from(value, 'utf8').toString('base64'),
  ]);
  draft.data = { ...draft.data, ...Object.fromEntries(encoded) };
  delete draft.stringData;
}
