/**
 * The Kubernetes quality of service (QoS) classes of tasks. Separate from task.ts, so that clients need not
 * load the Task schema.
 */
import { resourceAmounts } from '../../meta/quantity.ts';
import type { Container } from './task-container.ts';
import { hasTaskResources, type SizedSpec } from './task-resources.ts';
import type { TaskSpec, TaskStatus } from './task-schema.ts';

export type QosClass = NonNullable<TaskStatus['qosClass']>;

/**
 * Returns Guaranteed if every container has cpu and memory limits equal to its requests, BestEffort if no
 * container has any cpu or memory request or limit, and Burstable otherwise. If the task has task-level resources,
 * only those count.
 */
export function qosClass(spec: SizedSpec): QosClass {
  const { containers, initContainers = [] } = spec;
  const all = (hasTaskResources(spec) ? [spec] : [...containers, ...initContainers]).map(({ resources }) => ({
    limits: resourceAmounts(resources?.limits),
    requests: resourceAmounts(resources?.requests),
  }));
  const counted = ['cpu', 'memory'];
  if (all.every(({ limits, requests }) => counted.every((name) => !limits[name] && !requests[name])))
    return 'BestEffort';
  const isGuaranteed = all.every(({ limits, requests }) =>
    counted.every((name) => limits[name] && requests[name] === limits[name]),
  );
  return isGuaranteed ? 'Guaranteed' : 'Burstable';
}

/**
 * Returns the number of exclusive CPUs for a container, or 0 if it uses the shared pool. As in the kubelet,
 * the task must be Guaranteed and the CPU limit a whole number. Tasks that run on overcommitted capacity, or
 * have task-level resources, get no exclusive CPUs.
 */
export function exclusiveCpuCount(
  task: Pick<TaskSpec, 'containers' | 'initContainers' | 'resources' | 'lent'>,
  container: Container,
): number {
  if (task.lent || hasTaskResources(task)) return 0;
  const milli = resourceAmounts(container.resources.limits)['cpu'] ?? 0;
  return milli > 0 && milli % 1000 === 0 && qosClass(task) === 'Guaranteed' ? milli / 1000 : 0;
}
