/** Room that units of reservations keep on the node and no task uses: it is lent until one comes. Pure. */
import { leftIn, unitRooms } from '../../api/kinds/reservations/reservation-units.ts';
import type { Task } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import type { Amounts } from '../stats/usage-window.ts';

/** `tasks`: all that are bound to the node. */
export function unusedUnits(tasks: readonly Task[]): Amounts {
  const unused = { cpuMilli: 0, memoryBytes: 0 };
  for (const unit of unitRooms(tasks.filter(({ status }) => !isTerminal(status.phase))).values()) {
    unused.cpuMilli += Math.max(0, leftIn(unit, 'cpu'));
    unused.memoryBytes += Math.max(0, leftIn(unit, 'memory'));
  }
  return unused;
}
