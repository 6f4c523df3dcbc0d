/**
 * Secret (core/v1): confidential data as key-value pairs. For convenience, clients may write values as plain
 * text in `stringData`. That field is never returned.
 */

import type { Static } from 'typebox';
import { isJsonObject, tryParseJson } from '../../../lib/json.ts';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { requiredValue } from '../causes.ts';
import { ageColumn, defineKind, integerColumn, nameColumn, textColumn } from '../define-kind.ts';
import { changedFields } from '../field-rules.ts';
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

const secretShape = objectShape(names.Secret, 'A Secret holds confidential data as key-value pairs.', {
  data: optional(stringMap('The secret data, as base64-encoded values.')),
  stringData: optional(
    stringMap('Secret data as plain text. Write-only: it is merged into data and never returned.'),
  ),
  type: withDefault(text('The type of the Secret, which indicates how its data is used.'), 'Opaque'),
  immutable: optional(flag('If true, the data can no longer be changed.')),
});

export type Secret = Static<typeof secretShape>;

export const secretKind = defineKind<Secret>({
  ...names.Secret,
  schema: secretShape,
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
      ...changedFields(secret, old, ['type']),
      ...(causesByType.get(secret.type)?.(secret) ?? []),
    ],
  },
});

const missingKeys = (data: Record<string, string>, ...wanted: string[]): Cause[] =>
  wanted.filter((key) => data[key] === undefined).map((key) => requiredValue(`data[${key}]`));

const dockerCauses =
  (key: string) =>
  ({ data = {} }: Secret): Cause[] => {
    if (data[key] === undefined) return missingKeys(data, key);
    const isObject = isJsonObject(tryParseJson(Buffer.from(data[key], 'base64')));
    return causeIf(`data[${key}]`, !isObject && 'must be a JSON object');
  };

const accountAnnotation = 'kubernetes.io/service-account.name';

/** What a Secret of each well-known type must contain. */
const causesByType = new Map<string, (secret: Secret) => Cause[]>([
  ['kubernetes.io/dockercfg', dockerCauses('.dockercfg')],
  ['kubernetes.io/dockerconfigjson', dockerCauses('.dockerconfigjson')],
  ['kubernetes.io/tls', ({ data = {} }) => missingKeys(data, 'tls.crt', 'tls.key')],
  [
    'kubernetes.io/basic-auth',
    ({ data = {} }) => (data['password'] === undefined ? missingKeys(data, 'username') : []),
  ],
  [
    'kubernetes.io/ssh-auth',
    ({ data = {} }) => (data['ssh-privatekey'] ? [] : [requiredValue('data[ssh-privatekey]')]),
  ],
  [
    'kubernetes.io/service-account-token',
    ({ metadata: { annotations = {} } }) =>
      annotations[accountAnnotation] ? [] : [requiredValue(`metadata.annotations[${accountAnnotation}]`)],
  ],
]);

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
