/** Lists the containers of a pod spec. Loads no schema. */
import type { PodContainer, PodSpec } from './pod-types.ts';

const containerLists = ['containers', 'initContainers', 'ephemeralContainers'] as const;

/** Returns all containers, each with its path within the spec, such as `initContainers[0]`. */
export function containersOf(spec: PodSpec): { container: PodContainer; field: string }[] {
  const found: { container: PodContainer; field: string }[] = [];
  for (const list of containerLists)
    for (const [index, container] of spec[list]?.entries() ?? [])
      found.push({ container, field: `${list}[${index}]` });
  return found;
}
