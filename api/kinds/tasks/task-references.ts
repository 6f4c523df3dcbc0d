/**
 * Lists the ConfigMaps, Secrets and PersistentVolumeClaims that a task references in its namespace. The node
 * agent uses the list to read the task's ConfigMaps and Secrets. The API server uses it to deny the node
 * access to all other ConfigMaps and Secrets.
 */
import { claimSourceOf } from './task-claims.ts';
import type { Task } from './task-schema.ts';
import type { TemplateSpec } from './task-spec.ts';
import { referencedNames } from './volume-references.ts';

export interface TaskReferences {
  configMaps: Set<string>;
  secrets: Set<string>;
}

export function taskReferences({
  containers,
  initContainers = [],
  ephemeralContainers = [],
  imagePullSecrets = [],
  volumes = [],
}: Pick<TemplateSpec, 'containers' | 'initContainers' | 'imagePullSecrets' | 'volumes'> & {
  ephemeralContainers?: TemplateSpec['containers'];
}): TaskReferences {
  const configMaps: (string | undefined)[] = referencedNames({ volumes }, 'ConfigMap');
  const secrets: (string | undefined)[] = [
    ...referencedNames({ volumes }, 'Secret'),
    ...imagePullSecrets.map(({ name }) => name),
  ];
  for (const { env = [], envFrom = [] } of [...containers, ...initContainers, ...ephemeralContainers]) {
    for (const { valueFrom } of env) {
      configMaps.push(valueFrom?.configMapKeyRef?.name);
      secrets.push(valueFrom?.secretKeyRef?.name);
    }
    for (const { configMapRef, secretRef } of envFrom) {
      configMaps.push(configMapRef?.name);
      secrets.push(secretRef?.name);
    }
  }
  const given = (names: readonly (string | undefined)[]): Set<string> =>
    new Set(names.filter((name) => name !== undefined));
  return { configMaps: given(configMaps), secrets: given(secrets) };
}

/** Returns `namespace/name` of each PersistentVolumeClaim that the task mounts. */
export function claimKeysOf({ metadata, spec }: Pick<Task, 'metadata' | 'spec'>): string[] {
  const claims = (spec.volumes ?? []).flatMap(
    (volume) => claimSourceOf({ metadata }, volume)?.claimName ?? [],
  );
  return [...new Set(claims)].map((name) => `${metadata.namespace}/${name}`);
}
