/** Finds OOM-killed containers and estimates the minimum memory that they need. Pure functions. */
import type { Task } from '../../../api/kinds/resources.ts';
import type { ContainerStatus } from '../../../api/kinds/tasks/task-schema.ts';
import { resourceAmounts } from '../../../api/meta/quantity.ts';

export interface OomKill {
  /** Identifies one OOM kill, so that it is counted only once. */
  key: string;
  container: string;
  atMs: number;
  bytes: number;
}

/**
 * After an OOM kill, memory is raised by 20% or 100 MiB, whichever is more, as in the Kubernetes Vertical Pod
 * Autoscaler.
 */
const growth = 1.2;
const leastGrowthBytes = 100 * 1024 ** 2;

export function oomKillsOf({ metadata, spec, status }: Task): OomKill[] {
  const statuses = [status.containerStatuses ?? [], status.initContainerStatuses ?? []];
  // Fast path: most tasks have no OOM-killed container.
  if (!statuses.some((some) => some.some(wasOomKilled))) return [];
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

export const wasOomKilled = (container: ContainerStatus): boolean => endOf(container)?.reason === reason;

const reason = 'OOMKilled';

function endOf({ state, lastState }: ContainerStatus) {
  return state.terminated ?? lastState?.terminated;
}
