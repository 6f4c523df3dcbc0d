/** Pure functions that compute the meters of queues and nodes. */
import { sumAllocatedResources } from '../../../api/kinds/reservations/allocated-resources.ts';
import type { Node, Queue, Task } from '../../../api/kinds/resources.ts';
import { totalUsage } from '../../../api/kinds/scheduling/queue-usage.ts';
import { expectedNodeUsage, schedulableCapacity } from '../../../api/kinds/scheduling/reclaimed-resources.ts';
import { type ResourceAmounts, resourceAmounts } from '../../../api/meta/quantity.ts';
import { amountText, resourceTitle } from './units.ts';

export interface Utilization {
  label: string;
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
  const used = resourceAmounts(totalUsage(status).used);
  const own = resourceAmounts(spec.guaranteed);
  const limit = resourceAmounts(spec.limit);
  return [...new Set([...Object.keys(own), ...Object.keys(limit)])].map((resource) => {
    const all = limit[resource] ?? Math.max(own[resource] ?? 0, used[resource] ?? 0, 1);
    const textOf = (amounts: ResourceAmounts): string => amountText(resource, amounts[resource] ?? 0);
    const words = [`${textOf(used)} used`, `${textOf(own)} guaranteed`];
    if (spec.limit[resource]) words.push(`limit ${textOf(limit)}`);
    return {
      label: resourceTitle(resource),
      part: (used[resource] ?? 0) / all,
      marks: [(own[resource] ?? 0) / all],
      text: words.join(', '),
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
    const forecast = use === undefined ? '' : `, ${amountText(resource, use)} forecast`;
    const now = used[resource] === undefined ? '' : `, ${amountText(resource, used[resource])} used`;
    const text = `${amountText(resource, requested)} of ${amountText(resource, all)} requested${now}${forecast}`;
    const marks = use === undefined || all === 0 ? {} : { marks: [use / all] };
    return { label: resourceTitle(resource), part: all === 0 ? 0 : requested / all, ...marks, text };
  });
}
