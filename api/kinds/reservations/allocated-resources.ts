/**
 * Sums the resources that tasks use on their node. The API server counts in the same way when it tracks how
 * much of a node is allocated.
 */
import { addAmounts, type ResourceAmounts } from '../../meta/quantity.ts';
import { accountedRequests } from '../scheduling/reclaimed-resources.ts';
import type { Task } from '../tasks/task.ts';
import { requestsOutsideUnit, unitCapacities, unitIn, unitOverflow } from './reservation-units.ts';

/**
 * Returns the total resources allocated to `tasks`. The list must not include terminated tasks.
 *
 * A Reservation holds capacity through placeholder tasks, which run nothing. When a real task runs in that
 * capacity, the capacity is counted only once.
 */
export function sumAllocatedResources(tasks: readonly Pick<Task, 'metadata' | 'spec'>[]): ResourceAmounts {
  const taken: ResourceAmounts = {};
  const units = unitCapacities(tasks);
  for (const task of tasks) {
    const requested = accountedRequests(task);
    addAmounts(taken, unitIn(units, task) ? requestsOutsideUnit(requested) : requested);
  }
  for (const unit of units.values()) addAmounts(taken, unitOverflow(unit));
  return taken;
}
