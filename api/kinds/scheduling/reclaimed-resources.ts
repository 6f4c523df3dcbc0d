/**
 * Accounting for overcommit. Reclaimed resources are cpu and memory that tasks of the higher priority bands
 * request but do not use. Tasks of the lower bands may borrow them until the owner needs them back (Borg,
 * EuroSys'15 section 5.5).
 *
 * They are counted separately from the node's allocatable resources, under names that are invalid for
 * user-defined resources, so that the two are never mixed. The scheduler and the API server's binding use the
 * same numbers. Does not load any schema.
 */
import { type ResourceAmounts, resourceAmounts } from '../../meta/quantity.ts';
import type { NodeStatus } from '../nodes/node.ts';
import { allocatableOf } from '../tasks/devices.ts';
import type { Task } from '../tasks/task.ts';
import { taskRequests } from '../tasks/task-request.ts';
import { bandOf } from './priority-bands.ts';

/** The resources that can be reclaimed, and the names under which the reclaimed amounts are counted. */
export const lentNames = { cpu: 'lent cpu', memory: 'lent memory' } as const;
const lendable = Object.keys(lentNames) as (keyof typeof lentNames)[];

/**
 * Returns the requests of a task that runs on reclaimed resources: cpu and memory move to their reclaimed
 * names. All other resources still come from the node's allocatable amounts.
 */
export function asLent(requests: ResourceAmounts): ResourceAmounts {
  const taken = { ...requests };
  for (const name of lendable) {
    if (requests[name] === undefined) continue;
    taken[lentNames[name]] = requests[name];
    delete taken[name];
  }
  return taken;
}

/**
 * Returns the total schedulable capacity of a node: its allocatable resources, plus the reclaimable resources
 * that its agent reports.
 */
export function roomOf(status: Pick<NodeStatus, 'allocatable' | 'devices' | 'reclaimable'>): ResourceAmounts {
  const room = allocatableOf(status);
  if (!status.reclaimable) return room;
  const reclaimable = resourceAmounts(status.reclaimable);
  for (const name of lendable) if (reclaimable[name]) room[lentNames[name]] = reclaimable[name];
  return room;
}

/**
 * Returns whether the task is in the production or monitoring band. Such tasks always get dedicated capacity
 * and never run on reclaimed resources.
 */
export function ownsItsRoom({ priority = 0 }: { priority?: number }): boolean {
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
  return lentRoom === 'Allowed' && !ownsItsRoom(task);
}

/**
 * Returns the task's requests. If the task runs on reclaimed resources, cpu and memory appear under their
 * reclaimed names.
 */
export function requestedRoom({ spec }: Pick<Task, 'spec'>): ResourceAmounts {
  const requests = taskRequests(spec);
  return spec.lent ? asLent(requests) : requests;
}

/**
 * Returns the expected cpu and memory usage of a node: the allocated amounts `taken`, minus what its agent
 * reports as reclaimable.
 */
export function expectedUseOf(taken: ResourceAmounts, { reclaimable }: NodeStatus): ResourceAmounts {
  const idle = resourceAmounts(reclaimable);
  const expected = lendable.map((name) => [name, Math.max(0, (taken[name] ?? 0) - (idle[name] ?? 0))]);
  return Object.fromEntries(expected);
}
