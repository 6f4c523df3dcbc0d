/**
 * The Kubernetes quality of service (QoS) classes of tasks. Separate from task.ts, so that clients need not
 * load the Task schema.
 */
import { resourceAmounts } from '../../meta/quantity.ts';
import type { TaskSpec, TaskStatus } from './task-schema.ts';

export type QosClass = NonNullable<TaskStatus['qosClass']>;

/**
 * Returns Guaranteed if every container has cpu and memory limits equal to its requests, BestEffort if no
 * container has any cpu or memory request or limit, and Burstable otherwise.
 */
export function qosClass({
  containers,
  initContainers = [],
}: Pick<TaskSpec, 'containers' | 'initContainers'>): QosClass {
  const all = [...containers, ...initContainers].map(({ resources }) => ({
    limits: resourceAmounts(resources.limits),
    requests: resourceAmounts(resources.requests),
  }));
  const counted = ['cpu', 'memory'];
  if (all.every(({ limits, requests }) => counted.every((name) => !limits[name] && !requests[name])))
    return 'BestEffort';
  const isGuaranteed = all.every(({ limits, requests }) =>
    counted.every((name) => limits[name] && requests[name] === limits[name]),
  );
  return isGuaranteed ? 'Guaranteed' : 'Burstable';
}
