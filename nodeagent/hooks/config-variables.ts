/** Resolves environment variables whose values come from ConfigMaps and Secrets. */

import type { EnvVariable } from '../../api/kinds/tasks/task-environment.ts';
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import { environmentNameError } from '../../api/meta/names.ts';
import { formatConfigRef } from '../volumes/config-source.ts';
import type { TaskVolumes } from '../volumes/task-volumes.ts';
import type { TextBudget } from './variable-references.ts';

/** What Linux adds to the size of each variable: `=`, a NUL byte and a pointer. */
const variableOverhead = 10;

type Configs = Pick<TaskVolumes, 'config'>;

/**
 * Returns the variables from `envFrom`, skipping keys that are not valid variable names. Throws an Error if a
 * required object is missing, or if the budget is exceeded.
 */
export async function variablesFrom(
  { envFrom = [] }: Container,
  configs: Configs,
  budget: TextBudget,
): Promise<[string, string][]> {
  const all: [string, string][] = [];
  for (const [index, { prefix = '', configMapRef, secretRef }] of envFrom.entries()) {
    const data = secretRef
      ? await configs.config('secret', secretRef.name, secretRef.optional)
      : await configs.config('configMap', configMapRef?.name ?? '', configMapRef?.optional);
    for (const [key, value] of data) {
      budget.spend(prefix.length + key.length + value.length + variableOverhead, `envFrom[${index}]`);
      if (!environmentNameError(prefix + key)) all.push([prefix + key, textOf(prefix + key, value)]);
    }
  }
  return all;
}

/**
 * Returns the value of an environment variable that refers to a key in a ConfigMap or Secret. Returns
 * undefined if the variable has no such reference. Also returns undefined if the reference is optional and
 * the key does not exist.
 */
export async function referredValue(
  { name, valueFrom }: EnvVariable,
  configs: Configs,
  budget: TextBudget,
): Promise<string | undefined> {
  const { configMapKeyRef, secretKeyRef } = valueFrom ?? {};
  const reference = secretKeyRef ?? configMapKeyRef;
  if (!reference) return undefined;
  const kind = secretKeyRef ? 'secret' : 'configMap';
  const value = (await configs.config(kind, reference.name, reference.optional)).get(reference.key);
  budget.spend(value?.length ?? 0, `variable ${name}`);
  if (value) return textOf(name, value);
  if (reference.optional) return undefined;
  throw new Error(`${formatConfigRef(kind, reference.name)} has no key ${JSON.stringify(reference.key)}`);
}

function textOf(name: string, value: Buffer): string {
  if (value.includes(0))
    throw new Error(`the value of environment variable ${name} contains a NUL byte, which is not allowed`);
  return value.toString();
}
