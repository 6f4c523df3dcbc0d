/**
 * Validates the `csi` source of a PersistentVolume. The schema accepts any object there, so that volumes that
 * were stored without these checks can still be updated and deleted.
 */
import { isDeepStrictEqual } from 'node:util';
import { isJsonObject, type JsonObject } from '../../../lib/json.ts';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { csiDriverNameError, dnsLabelError, dnsSubdomainError } from '../../meta/names.ts';
import { forbidden, requiredValue } from '../causes.ts';

const path = 'spec.csi';
/** The fields that can be added to an existing volume, so that a volume can be expanded later. */
const expandSecrets = ['controllerExpandSecretRef', 'nodeExpandSecretRef'];

type Check = (value: unknown, field: string) => Cause[];

const isText = (value: unknown): value is string => typeof value === 'string';
const textCauses: Check = (value, field) => causeIf(field, !isText(value) && 'must be a string');

const secretCauses: Check = (value, field) => {
  const { name, namespace, ...rest } = isJsonObject(value) ? value : {};
  return [
    ...(isText(name) ? causeIf(`${field}.name`, dnsSubdomainError(name)) : [requiredValue(`${field}.name`)]),
    ...(isText(namespace)
      ? causeIf(`${field}.namespace`, dnsLabelError(namespace))
      : [requiredValue(`${field}.namespace`)]),
    ...Object.keys(rest).map((unknown) => forbidden(`${field}.${unknown}`, 'unknown field')),
  ];
};

const checks = new Map<string, Check>([
  ['driver', (value, field) => causeIf(field, csiDriverNameError(value))],
  ['volumeHandle', textCauses],
  ['fsType', textCauses],
  ['readOnly', (value, field) => causeIf(field, typeof value !== 'boolean' && 'must be true or false')],
  [
    'volumeAttributes',
    (value, field) =>
      isJsonObject(value)
        ? Object.entries(value).flatMap(([key, each]) => textCauses(each, `${field}.${key}`))
        : [{ field, message: 'must be a map of strings' }],
  ],
  ...['controllerPublishSecretRef', 'nodeStageSecretRef', 'nodePublishSecretRef', ...expandSecrets].map(
    (field) => [field, secretCauses] as const,
  ),
]);

interface WithSource {
  spec: { csi?: object };
}

export function csiSourceCauses({ spec: { csi } }: WithSource, old: WithSource | undefined): Cause[] {
  if (!old) return csi ? newSourceCauses(setFields(csi)) : [];
  const [next, before] = [setFields(csi), setFields(old.spec.csi)];
  const added = expandSecrets.filter((field) => old.spec.csi && field in next && !(field in before));
  const kept = Object.fromEntries(Object.entries(next).filter(([field]) => !added.includes(field)));
  return isDeepStrictEqual(kept, before)
    ? added.flatMap((field) => secretCauses(next[field], `${path}.${field}`))
    : [forbidden(path, 'is immutable after creation')];
}

function newSourceCauses(source: JsonObject): Cause[] {
  const missing = ['driver', 'volumeHandle'].filter((field) => !(field in source));
  return [
    ...missing.map((field) => requiredValue(`${path}.${field}`)),
    ...Object.entries(source).flatMap(
      ([field, value]) =>
        checks.get(field)?.(value, `${path}.${field}`) ?? [forbidden(`${path}.${field}`, 'unknown field')],
    ),
  ];
}

/** Leaves out empty values, which equal unset ones. Protobuf clients cannot tell the two apart. */
function setFields(source: object = {}): JsonObject {
  const isEmpty = (value: unknown): boolean =>
    value === null || value === '' || value === false || isDeepStrictEqual(value, {});
  return Object.fromEntries(Object.entries(source).filter(([, value]) => !isEmpty(value)));
}
