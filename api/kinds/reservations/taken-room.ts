/**
 * Sums the resources that tasks take from their node, in the same way as the node's allocation record. Does
 * not load any schema.
 */
import { addAmounts, type ResourceAmounts } from '../../meta/quantity.ts';
import { requestedRoom } from '../scheduling/reclaimed-resources.ts';
import type { Task } from '../tasks/task.ts';
import { takenBesideUnit, takenBeyond, unitIn, unitRooms } from './reservation-units.ts';

/**
 * Returns the total resources allocated to `tasks`, which must not include terminated tasks. A task in a
 * reservation unit is covered by the unit and is not counted twice.
 */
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
