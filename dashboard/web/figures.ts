/** Pure functions that compute the figures shown on the pages. */

import { sumAllocatedResources } from '../../api/kinds/reservations/allocated-resources.ts';
import type { Job, Node, Queue, Task } from '../../api/kinds/resources.ts';
import { totalUsage } from '../../api/kinds/scheduling/queue-usage.ts';
import { expectedNodeUsage, schedulableCapacity } from '../../api/kinds/scheduling/reclaimed-resources.ts';
import { whyNotRunning } from '../../api/kinds/tasks/task-phase.ts';
import { taskRequests } from '../../api/kinds/tasks/task-request.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import {
  formatAmount,
  type ResourceAmounts,
  type ResourceList,
  resourceAmounts,
} from '../../api/meta/quantity.ts';

export interface Segment {
  /**
   * The state of the tasks that this chart segment counts. The value is also used as the segment's CSS class.
   */
  state: 'succeeded' | 'running' | 'starting' | 'pending' | 'unknown';
  count: number;
}

/** Counts the job's tasks by state. */
export function segmentsOf({ spec, status }: Pick<Job, 'spec' | 'status'>): Segment[] {
  const { succeeded = 0, running = 0, pending = 0, unknown = 0, readyReplicas = 0 } = status;
  const isService = spec.type !== 'Batch';
  const segments: Segment[] = [
    { state: 'succeeded', count: isService ? 0 : succeeded },
    { state: 'running', count: isService ? readyReplicas : running },
    { state: 'starting', count: isService ? Math.max(0, running - readyReplicas) : 0 },
    { state: 'pending', count: pending },
    { state: 'unknown', count: unknown },
  ];
  return segments.filter(({ count }) => count > 0);
}

export interface Reason {
  reason: string;
  tasks: Task[];
}

/** Groups pending tasks by the reason they are not running, largest group first. */
export function byReason(tasks: readonly Task[]): Reason[] {
  const reasons = new Map<string, Task[]>();
  for (const task of tasks) {
    const reason =
      whyNotRunning(task.status) ?? (task.spec.nodeName ? 'starting' : 'waiting for the scheduler');
    reasons.set(reason, [...(reasons.get(reason) ?? []), task]);
  }
  return [...reasons]
    .map(([reason, those]) => ({ reason, tasks: those }))
    .sort((left, right) => right.tasks.length - left.tasks.length);
}

/** Returns the state of the node. The returned string is also used as a CSS class name. */
export function nodeState({ spec, status }: Node): 'ready' | 'cordoned' | 'lost' {
  if (!isConditionTrue(status.conditions, 'Ready')) return 'lost';
  return spec.unschedulable ? 'cordoned' : 'ready';
}

export interface NodeMetrics {
  metadata: { name: string };
  usage: ResourceList;
}

export interface Utilization {
  resource: string;
  /** The filled fraction of the bar, from 0 to 1. */
  part: number;
  /**
   * The positions of tick marks on the utilization bar, from 0 to 1. For example, a queue's bar marks its
   * guaranteed amount.
   */
  marks?: number[];
  text: string;
}

/**
 * Returns a usage bar for each resource that the queue guarantees or limits. The full width of a bar
 * represents the queue's limit. Without a limit, it represents the guaranteed amount or the usage, whichever
 * is larger.
 */
export function queueUtilization({ spec, status }: Pick<Queue, 'spec' | 'status'>): Utilization[] {
  const total = totalUsage(status).used;
  const used = resourceAmounts(total);
  const own = resourceAmounts(spec.guaranteed);
  const limit = resourceAmounts(spec.limit);
  return [...new Set([...Object.keys(own), ...Object.keys(limit)])].map((resource) => {
    const all = limit[resource] ?? Math.max(own[resource] ?? 0, used[resource] ?? 0, 1);
    const words = [`${total[resource] ?? 0} used`, `${spec.guaranteed[resource] ?? 0} guaranteed`];
    if (spec.limit[resource]) words.push(`limit ${spec.limit[resource]}`);
    return {
      resource,
      part: (used[resource] ?? 0) / all,
      marks: [(own[resource] ?? 0) / all],
      text: `${resource}: ${words.join(', ')}`,
    };
  });
}

/**
 * Returns the utilization bars of a node, one per resource, including overcommitted resources. A bar is
 * filled to the amount that the node's tasks request, and has a marker at their forecast usage. The `used`
 * parameter is what the tasks use right now. It appears only in the bar's text.
 */
export function nodeUtilization(
  status: Node['status'],
  tasks: readonly Pick<Task, 'metadata' | 'spec'>[],
  used: ResourceAmounts = {},
): Utilization[] {
  const taken = sumAllocatedResources(tasks);
  const expected: ResourceAmounts = status.reclaimable ? expectedNodeUsage(taken, status) : {};
  return Object.entries(schedulableCapacity(status)).map(([resource, all]) => {
    const requested = taken[resource] ?? 0;
    const use = expected[resource];
    const forecast =
      use === undefined ? '' : `, of which ${shownAmount(resource, use)} is expected to be used`;
    const now = used[resource] === undefined ? '' : `; ${shownAmount(resource, used[resource])} is in use`;
    const text = `${shownAmount(resource, requested)} of ${shownAmount(resource, all)}${forecast}${now}`;
    const marks = use === undefined || all === 0 ? {} : { marks: [use / all] };
    return { resource, part: all === 0 ? 0 : requested / all, ...marks, text };
  });
}

export function requestsText(spec: Task['spec']): string {
  return Object.entries(taskRequests(spec))
    .filter(([resource, amount]) => resource !== 'pods' && amount > 0)
    .map(([resource, amount]) => `${resource} ${shownAmount(resource, amount)}`)
    .join(', ');
}

/** Formats an amount of a resource, with bytes in MiB or GiB. */
export function shownAmount(resource: string, amount: number): string {
  const isBytes = resource.endsWith('memory') || resource.endsWith('storage');
  if (!isBytes || amount < 2 ** 20) return formatAmount(resource, amount);
  const [unit, size] = amount < 2 ** 30 ? ['MiB', 2 ** 20] : ['GiB', 2 ** 30];
  return `${Math.round((10 * amount) / size) / 10} ${unit}`;
}
