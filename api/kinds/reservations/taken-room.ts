/** What tasks have of their node, counted as the record of its allocations does. Free of schemas. */
import { addAmounts, type ResourceAmounts } from '../../meta/quantity.ts';
import { requestedRoom } from '../scheduling/reclaimed-resources.ts';
import type { Task } from '../tasks/task.ts';
import { takenBesideUnit, takenBeyond, unitIn, unitRooms } from './reservation-units.ts';

/** Of tasks that are not over: those that use a reservation have the room of its unit. */
export function takenRoom(tasks: readonly Pick<Task, 'metadata' | 'spec'>[]): ResourceAmounts {
  const taken: ResourceAmounts = {};
  const units = unitRooms(tasks);
  for (const task of tasks) {
    const requested = requestedRoom(task);
    addAmounts(taken, unitIn(units, task) ? takenBesideUnit(requested) : requested);
  }
  for (const unit of units.values()) addAmounts(taken, takenBeyond(unit));
  return taken;
}
