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
 * CPU and memory that tasks have requested but do not use can be reclaimed and lent to other tasks. This
 * capacity is counted separately from regular CPU and memory, under its own resource names. Maps each regular
 * resource name to the name of its reclaimed counterpart.
 */
export const reclaimedResourceNames = { cpu: 'lent cpu', memory: 'lent memory' } as const;
const reclaimableNames = Object.keys(reclaimedResourceNames) as (keyof typeof reclaimedResourceNames)[];

/**
 * Renames the cpu and memory requests of a task that runs on reclaimed resources. Reclaimed resources are
 * those that other tasks have requested but do not use, and they are counted under separate resource names.
 * The task's other requests are unchanged, and count against the node's allocatable resources as usual.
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
 * Returns whether the task's priority is in the production or monitoring band. Such tasks always get
 * dedicated capacity. They never run on reclaimed resources, which other tasks have requested but do not use.
 */
export function hasDedicatedCapacity({ priority = 0 }: { priority?: number }): boolean {
  const band = bandOf(priority);
  return band === 'production' || band === 'monitoring';
}

/** Annotation on pod templates, set by users. `Allowed` or `Never`: whether the pods may run on reclaimed resources. */
export const reclaimedResourcesAnnotation = 'gantry.dev/reclaimed-resources';
export const reclaimedResourcesPolicies = ['Allowed', 'Never'] as const;

/**
 * Returns whether the task may run on reclaimed resources, which other tasks have requested but do not use. A
 * task that runs on them risks eviction, so by default only the tasks of batch jobs do. A service would be
 * interrupted, and nothing would recreate a task that has no job. Those must opt in with `lentRoom: Allowed`.
 */
export function mayBorrow(task: {
  priority?: number;
  job?: string | undefined;
  restartPolicy?: string | undefined;
  lentRoom?: 'Allowed' | 'Never' | undefined;
}): boolean {
  const isBatch = task.job !== undefined && task.restartPolicy !== 'Always';
  const { lentRoom = isBatch ? 'Allowed' : 'Never' } = task;
  return lentRoom === 'Allowed' && !hasDedicatedCapacity(task);
}

/**
 * Returns the task's requests, under the resource names that they are counted against on the node. For most
 * tasks, these are the usual names.
 *
 * If `spec.lent` is true, the task borrows capacity that other tasks have requested but do not use. Borrowed
 * capacity is counted separately, so `cpu` and `memory` are renamed to `lent cpu` and `lent memory`.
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
