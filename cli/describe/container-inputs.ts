/** Describes a container's environment and mounts. Values from Secrets are named, and never read. */
import type { EnvVariable } from '../../api/kinds/tasks/task-environment.ts';
import type { Container, TemplateSpec } from '../../api/kinds/tasks/task-spec.ts';
import { inlineSourcesOf } from '../../api/kinds/tasks/volume-types/volume-types.ts';
import type { Entry } from './outline.ts';

type Volume = NonNullable<TemplateSpec['volumes']>[number];

export function inputEntries(
  { env = [], envFrom = [], volumeMounts = [] }: Container,
  volumes: readonly Volume[] = [],
): Entry[] {
  const variables = [
    ...envFrom.map(
      ({ prefix = '', secretRef, configMapRef }) =>
        `${prefix}*=<all keys of ${secretRef ? `Secret ${secretRef.name}` : `ConfigMap ${configMapRef?.name}`}>`,
    ),
    ...env.map((variable) => `${variable.name}=${valueText(variable)}`),
  ];
  const mounts = volumeMounts.map(({ name, mountPath, subPath, readOnly }) => {
    const volume = volumes.find((each) => each.name === name);
    const details = [volume && sourceText(volume), subPath && `path ${subPath}`, readOnly ? 'ro' : 'rw'];
    return `${mountPath} from ${name} (${details.filter(Boolean).join(', ')})`;
  });
  return [
    { key: 'Environment', value: variables },
    { key: 'Mounts', value: mounts },
  ].filter(({ value }) => value.length > 0);
}

function valueText({ value, valueFrom = {} }: EnvVariable): string {
  const { secretKeyRef: secret, configMapKeyRef: configMap, fieldRef, resourceFieldRef } = valueFrom;
  if (secret) return `<key ${secret.key} of Secret ${secret.name}>`;
  if (configMap) return `<key ${configMap.key} of ConfigMap ${configMap.name}>`;
  const field = fieldRef?.fieldPath ?? resourceFieldRef?.resource;
  return field === undefined ? value : `<${field}>`;
}

/** Falls back to the field's name, because a newer API server may have a volume type that this CLI does not know. */
function sourceText({ name: _name, ...sources }: Volume): string {
  const [found] = inlineSourcesOf(sources);
  return found ? found.type.describe(found.source) : Object.keys(sources).join();
}
