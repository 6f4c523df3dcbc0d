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
  const variables = [...containers, ...initContainers].flatMap(({ env = [] }) =>
    env.map(({ valueFrom }) => valueFrom),
  );
  const files = volumes
    .flatMap(({ downwardAPI, projected }) => [
      downwardAPI,
      ...(projected?.sources ?? []).map((source) => source.downwardAPI),
    ])
    .flatMap((source) => source?.items ?? []);
  return [...variables, ...files].flatMap((source) => source?.resourceFieldRef ?? []);
}
