/** Finds the variables and files through which a task reads its own resources. Loads no schema. */
import type { Container } from './task-container.ts';
import type { ResourceFieldRef } from './task-downward.ts';
import type { Volume } from './task-volumes.ts';

interface ContainersAndVolumes {
  containers: readonly Pick<Container, 'env'>[];
  initContainers?: readonly Pick<Container, 'env'>[];
  volumes?: readonly Volume[];
}

export function resourceFieldRefs({
  containers,
  initContainers = [],
  volumes = [],
}: ContainersAndVolumes): ResourceFieldRef[] {
  const refs: (ResourceFieldRef | undefined)[] = [];
  for (const { env = [] } of [...containers, ...initContainers])
    for (const { valueFrom } of env) refs.push(valueFrom?.resourceFieldRef);
  for (const volume of volumes)
    for (const { downwardAPI } of [volume, ...(volume.projected?.sources ?? [])])
      for (const item of downwardAPI?.items ?? []) refs.push(item.resourceFieldRef);
  return refs.filter((ref) => !!ref);
}
