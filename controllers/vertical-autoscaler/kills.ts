/** Containers that the kernel ended for want of memory, and how much they would have needed at least. Pure. */
import type { Task } from '../../api/kinds/resources.ts';
import type { ContainerStatus } from '../../api/kinds/tasks/task-schema.ts';
import { resourceAmounts } from '../../api/meta/quantity.ts';

export interface Kill {
  /** The same for the same end of a container. */
  key: string;
  container: string;
  atMs: number;
  bytes: number;
}

/** As Kubernetes' Vertical Pod Autoscaler has it: whichever is more. */
const growth = 1.2;
const leastGrowthBytes = 100 * 1024 ** 2;

export function killsOf({ metadata, spec, status }: Task): Kill[] {
  const statuses = [status.containerStatuses ?? [], status.initContainerStatuses ?? []];
  // For most tasks that is all there is to see.
  if (!statuses.some((some) => some.some(wasKilled))) return [];
  return statuses.flat().flatMap((container) => {
    const ended = endOf(container);
    if (ended?.reason !== reason) return [];
    const { name } = container;
    const own = [...spec.containers, ...(spec.initContainers ?? [])].find((each) => each.name === name);
    const { requests, limits } = own?.resources ?? {};
    const [limit, request = 0] = [resourceAmounts(limits)['memory'], resourceAmounts(requests)['memory']];
    const used = resourceAmounts(status.usage?.peak)['memory'] ?? 0;
    const had = limit ?? Math.max(request, used);
    const atMs = Date.parse(ended.finishedAt ?? '') || 0;
    const bytes = Math.max(had * growth, had + leastGrowthBytes);
    return [{ key: `${metadata.uid}/${name}/${atMs}`, container: name, atMs, bytes }];
  });
}

export const wasKilled = (container: ContainerStatus): boolean => endOf(container)?.reason === reason;

const reason = 'OOMKilled';

function endOf({ state, lastState }: ContainerStatus) {
  return state.terminated ?? lastState?.terminated;
}
