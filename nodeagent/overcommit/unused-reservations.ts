/**
 * Computes the unused capacity of the Reservations on a node. A Reservation is an object that holds capacity
 * for future tasks. Until a task claims that capacity, the node can offer it for overcommit. Pure functions.
 */
import { freeInUnit, unitCapacities } from '../../api/kinds/reservations/reservation-units.ts';
import type { Task } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import type { Amounts } from '../stats/usage-window.ts';

/**
 * Returns the unused CPU and memory of the node's reservations. `tasks` must be all tasks bound to the node.
 */
export function unusedUnits(tasks: readonly Task[]): Amounts {
  const unused = { cpuMilli: 0, memoryBytes: 0 };
  for (const unit of unitCapacities(tasks.filter(({ status }) => !isTerminal(status.phase))).values()) {
    unused.cpuMilli += Math.max(0, freeInUnit(unit, 'cpu'));
    unused.memoryBytes += Math.max(0, freeInUnit(unit, 'memory'));
  }
  return unused;
}
