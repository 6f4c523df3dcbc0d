/** Lists the containers of a pod spec, and adds up their resources. Loads no schema. */
import { formatQuantity, parseQuantity, type Quantity, type ResourceList } from '../../meta/quantity.ts';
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

/** Whether `spec.resources` of a pod may name the resource. */
export const isPodLevelResource = (name: string): boolean => /^(cpu$|memory$|hugepages-)/.test(name);

/** Returns the largest amounts that the containers have at any one time. Sidecars run alongside later containers. */
export function totalAmounts(spec: PodSpec, part: 'requests' | 'limits'): ResourceList {
  const [running, peak] = [new Map<string, Quantity>(), new Map<string, Quantity>()];
  for (const container of [...(spec.initContainers ?? []), ...spec.containers]) {
    const keepsRunning = container.restartPolicy === 'Always' || spec.containers.includes(container);
    for (const [name, amount] of Object.entries(container.resources[part] ?? {})) {
      const [own, before] = [parseQuantity(amount), running.get(name)];
      const sum = { family: (before ?? own).family, nano: own.nano + (before?.nano ?? 0n) };
      if (keepsRunning) running.set(name, sum);
      if (sum.nano >= (peak.get(name) ?? sum).nano) peak.set(name, sum);
    }
  }
  return Object.fromEntries([...peak].map(([name, amount]) => [name, formatQuantity(amount)]));
}
