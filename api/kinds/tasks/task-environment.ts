/** Schemas and validation for the environment variables of a container. */

import type { Static } from 'typebox';
import { configKeyError, environmentNameError } from '../../meta/names.ts';
import { type Message, type Messages, type Rule, rules } from '../field-rules.ts';
import { atomic, closedObject, describedObject, flag, optional, text, withDefault } from '../shapes.ts';
import { dnsSubdomain, unlessEmpty } from '../value-rules.ts';
import { fieldRefShape, resourceFieldRefShape, variableReferenceRules } from './task-downward.ts';

const keyRefShape = (description: string) =>
  atomic(
    describedObject(description, {
      name: text('The name of the ConfigMap or Secret.'),
      key: text('The key of the ConfigMap or Secret whose value is used.'),
      optional: optional(flag('If true, the task starts even if the object or the key does not exist.')),
    }),
  );

const objectRefShape = (description: string) =>
  describedObject(description, {
    name: text('The name of the ConfigMap or Secret.'),
    optional: optional(flag('If true, the task starts even if the ConfigMap or Secret does not exist.')),
  });

export const envFromShape = closedObject({
  prefix: optional(text('A prefix to add to the name of each environment variable.')),
  configMapRef: optional(objectRefShape('A ConfigMap whose keys all become environment variables.')),
  secretRef: optional(objectRefShape('A Secret whose keys all become environment variables.')),
});

export const envShape = closedObject({
  name: text('The name of the environment variable.'),
  value: withDefault(text('The value of the environment variable.'), ''),
  valueFrom: optional(
    describedObject('The source of the value. Cannot be used if value is not empty.', {
      fieldRef: optional(fieldRefShape),
      configMapKeyRef: optional(keyRefShape('Selects a key of a ConfigMap.')),
      secretKeyRef: optional(keyRefShape('Selects a key of a Secret.')),
      resourceFieldRef: optional(resourceFieldRefShape),
    }),
  ),
});

type EnvSource = Static<typeof envFromShape>;
export type EnvVariable = Static<typeof envShape>;

export const valueOrSource = ({ value, valueFrom }: EnvVariable): Messages => ({
  valueFrom: !!value && valueFrom && 'Invalid value: "": may not be specified when `value` is not empty',
});

function singleSourceError(sources: unknown[], expected: string): Message {
  const { length } = sources.filter((source) => source !== undefined);
  return length !== 1 && `must specify exactly one ${expected}, but has ${length}`;
}

const sourceRef = ({ name = '' }: { name?: string }): Messages => ({ name: dnsSubdomain(name) });
const keyRef: Rule<{ key: string }> = [sourceRef, { key: configKeyError }];

const valueFromRules: Rule<EnvVariable['valueFrom']> = [
  (sources: object) => singleSourceError(Object.values(sources), 'source'),
  { configMapKeyRef: keyRef, secretKeyRef: keyRef },
  variableReferenceRules,
];

/** Validates where a container's environment variables come from. */
export const validateEnvironment = rules<{ env?: EnvVariable[]; envFrom?: EnvSource[] }>({
  'envFrom[]': [
    ({ configMapRef, secretRef }: EnvSource) =>
      singleSourceError([configMapRef, secretRef], 'of configMapRef and secretRef'),
    { prefix: unlessEmpty(environmentNameError), configMapRef: sourceRef, secretRef: sourceRef },
  ],
  'env[]': [valueOrSource, { valueFrom: valueFromRules }],
});
