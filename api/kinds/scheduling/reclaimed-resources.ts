/**
 * Accounting for overcommit. Reclaimed resources are cpu and memory that tasks of the higher priority bands
 * request but do not use. Tasks of the lower bands may borrow these resources until the task that requested
 * them needs them back (Borg, EuroSys'15 section 5.5).
 *
 * Reclaimed resources are counted separately from the node's allocatable resources, under their own resource
 * names. Those names are not valid for a user-defined resource, so they never collide with one. The scheduler
 * and the API server use the same numbers when binding tasks.
 */
import { type ResourceAmounts, resourceAmounts } from '../../meta/quantity.ts';
import type { NodeStatus } from '../nodes/node.ts';
import { allocatableOf } from '../tasks/devices.ts';
import type { Task } from '../tasks/task.ts';
import { taskRequests } from '../tasks/task-request.ts';
import { bandOf } from './priority-bands.ts';

/**
 * Maps each resource that can be reclaimed to the separate resource name under which its reclaimed amount is
 * counted. A resource is reclaimed when one task has requested it but does not use it, so that other tasks
 * may use it.
 */
export const reclaimedResourceNames = { cpu: 'lent cpu', memory: 'lent memory' } as const;
const reclaimableNames = Object.keys(reclaimedResourceNames) as (keyof typeof reclaimedResourceNames)[];

/**
 * Converts the requests of a task that runs on reclaimed resources, which other tasks have requested but do
 * not use. Reclaimed cpu and memory are counted under separate resource names, so these two requests are
 * renamed. All other requests still count against the node's allocatable resources.
 */
export function asReclaimedRequests(requests: ResourceAmounts): ResourceAmounts {
  const taken = { ...requests };
  for (const name of reclaimableNames) {
    if (requests[name] === undefined) continue;
    taken[reclaimedResourceNames[name]] = requests[name];
    delete taken[name];
  }
  return taken;
}

/**
 * Returns the total schedulable capacity of a node: its allocatable resources, plus the reclaimable resources
 * that its agent reports.
 */
export function schedulableCapacity(
  status: Pick<NodeStatus, 'allocatable' | 'devices' | 'reclaimable'>,
): ResourceAmounts {
  const capacity = allocatableOf(status);
  if (!status.reclaimable) return capacity;
  const reclaimable = resourceAmounts(status.reclaimable);
  for (const name of reclaimableNames)
    if (reclaimable[name]) capacity[reclaimedResourceNames[name]] = reclaimable[name];
  return capacity;
}

/**
 * Returns whether the task is in the production or monitoring band. Such tasks always get dedicated capacity
 * and never run on reclaimed resources.
 */
export function hasDedicatedCapacity({ priority = 0 }: { priority?: number }): boolean {
  const band = bandOf(priority);
  return band === 'production' || band === 'monitoring';
}

/**
 * Returns whether the task may run on reclaimed resources. A task without a job would not be restarted after
 * an eviction, so it must opt in with `lentRoom: Allowed`.
 */
export function mayBorrow(task: {
  priority?: number;
  job?: string;
  lentRoom?: 'Allowed' | 'Never';
}): boolean {
  const { job, lentRoom = job === undefined ? 'Never' : 'Allowed' } = task;
  return lentRoom === 'Allowed' && !hasDedicatedCapacity(task);
}

/**
 * Returns the task's requests. If the task runs on reclaimed resources, its cpu and memory requests are
 * listed under the separate resource names `lent cpu` and `lent memory`. Reclaimed resources are resources
 * that other tasks have requested but do not use.
 */
export function accountedRequests({ spec }: Pick<Task, 'spec'>): ResourceAmounts {
  const requests = taskRequests(spec);
  return spec.lent ? asReclaimedRequests(requests) : requests;
}

/**
 * Returns the expected cpu and memory usage of a node. This is the amount allocated to tasks (`taken`), minus
 * the amount that the node agent reports as allocated but unused.
 */
export function expectedNodeUsage(taken: ResourceAmounts, { reclaimable }: NodeStatus): ResourceAmounts {
  const idle = resourceAmounts(reclaimable);
  const expected = reclaimableNames.map((name) => [
    name,
    Math.max(0, (taken[name] ?? 0) - (idle[name] ?? 0)),
  ]);
  return Object.fromEntries(expected);
}
