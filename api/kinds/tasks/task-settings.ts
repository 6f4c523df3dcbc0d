/** Lists the text with which a task's programs are configured: variables, arguments and files. Pure functions. */
import type { Container, TemplateSpec } from './task-spec.ts';
import { referencedNames } from './volume-references.ts';

export type SettingsSpec = Pick<TemplateSpec, 'containers' | 'initContainers' | 'volumes'>;

export interface ConfigSource {
  kind: 'ConfigMap' | 'Secret';
  name: string;
}

/** Returns the decoded data of a ConfigMap or Secret, or undefined if it is missing or may not be read. */
export type ConfigLookup = (source: ConfigSource) => Readonly<Record<string, string>> | undefined;

export interface Setting {
  type: 'variable' | 'command' | 'file';
  /** The name of the variable, container or key. */
  name: string;
  value: string;
  /** Unset if the value is in the spec itself. */
  source?: ConfigSource;
}

export function settingsOf(spec: SettingsSpec, lookup: ConfigLookup): Setting[] {
  const files = (['ConfigMap', 'Secret'] as const)
    .flatMap((kind) => [...new Set(referencedNames(spec, kind))].map((name) => ({ kind, name })))
    .flatMap((source) =>
      Object.entries(lookup(source) ?? {}).map(
        ([name, value]): Setting => ({ type: 'file', name, value, source }),
      ),
    );
  const own = [...spec.containers, ...(spec.initContainers ?? [])].flatMap((container): Setting[] => {
    const { name, command = [], args = [] } = container;
    return [
      ...variablesOf(container, lookup),
      { type: 'command', name, value: [...command, ...args].join(' ') },
    ];
  });
  return [...own, ...files];
}

/** A later definition of a variable replaces an earlier one, even if its value cannot be read. */
function variablesOf({ env = [], envFrom = [] }: Container, lookup: ConfigLookup): Setting[] {
  const variables = new Map<string, Setting>();
  const define = (name: string, value = '', source?: ConfigSource): void =>
    void variables.set(name, { type: 'variable', name, value, ...(source && { source }) });
  for (const { prefix = '', configMapRef, secretRef } of envFrom) {
    const source = sourceOf(configMapRef?.name, secretRef?.name);
    for (const [key, value] of Object.entries((source && lookup(source)) ?? {}))
      define(prefix + key, value, source);
  }
  for (const { name, value, valueFrom: { configMapKeyRef, secretKeyRef } = {} } of env) {
    const source = sourceOf(configMapKeyRef?.name, secretKeyRef?.name);
    const data = (source && lookup(source)) ?? {};
    const { key = '' } = configMapKeyRef ?? secretKeyRef ?? {};
    define(name, Object.hasOwn(data, key) ? data[key] : value, source);
  }
  return [...variables.values()];
}

function sourceOf(configMap: string | undefined, secret: string | undefined): ConfigSource | undefined {
  if (configMap !== undefined) return { kind: 'ConfigMap', name: configMap };
  return secret === undefined ? undefined : { kind: 'Secret', name: secret };
}
