/**
 * Accounts for Reservations in a node's resource allocation. A Reservation holds capacity through placeholder
 * tasks, called units, which run nothing. A real task can be bound to a unit. For as long as the unit exists,
 * that task uses the unit's capacity instead of the node's.
 *
 * Capacity passes from the unit to the task in the same write that binds the task. It passes back in the same
 * write that terminates the task. The capacity is thus never free for another task to take.
 */
import {
  chooseUnit,
  partlyReservedAnnotation,
  requestsOutsideUnit,
  reservationFor,
  type UnitCapacity,
  unitOverflow,
} from '../../kinds/reservations/reservation-units.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import { addAmounts, type ResourceAmounts } from '../../meta/quantity.ts';

/** One task's entry in a node's allocated resources, with only the fields that Reservation accounting needs. */
interface Held {
  requests: ResourceAmounts;
  reservation?: string;
  unit?: string;
}

type Tasks = Readonly<Record<string, Held>>;

/**
 * Adds tasks that run in a Reservation's capacity to `sum`, the total resources allocated on a node. The
 * reserved capacity is counted separately, so adding their full requests would count it twice. Only two
 * things are added:
 * - One pod per task, toward the node's pod limit.
 * - Any requests that exceed the reserved capacity.
 */
export function addTasksInUnits(sum: ResourceAmounts, tasks: Tasks, reservedTasks: readonly Held[]): void {
  for (const { requests } of reservedTasks) addAmounts(sum, requestsOutsideUnit(requests));
  for (const key of new Set(reservedTasks.map(({ unit = '' }) => unit)))
    addAmounts(sum, unitOverflow(unitCapacityOf(tasks, key)));
}

export function unitCapacityOf(tasks: Tasks, key: string): UnitCapacity {
  const inside: ResourceAmounts = {};
  for (const task of Object.values(tasks)) if (task.unit === key) addAmounts(inside, task.requests);
  return { key, size: tasks[key]?.requests ?? {}, inside };
}

/**
 * A Reservation holds capacity on a node through placeholder tasks. Chooses the placeholder whose capacity
 * the task will use, and returns its key. The task must fit in that placeholder's free capacity, unless an
 * annotation on the task allows a partial fit.
 */
export function unitFor(task: Task, tasks: Tasks, requests: ResourceAmounts): string | undefined {
  const reservation = reservationFor(task);
  if (reservation === undefined) return undefined;
  const units = Object.keys(tasks).filter((key) => tasks[key]?.reservation === reservation);
  const capacities = units.map((key) => unitCapacityOf(tasks, key));
  const acceptsPartialFit = task.metadata.annotations?.[partlyReservedAnnotation] !== undefined;
  return (chooseUnit(capacities, requests) ?? (acceptsPartialFit ? capacities[0] : undefined))?.key;
}

/**
 * Returns the additional node resources that a task with these `requests` would use if it ran in a
 * Reservation. A Reservation holds node capacity through placeholder tasks, and `key` identifies the
 * placeholder whose capacity the task would use. Resources that the placeholder already holds are not
 * counted.
 */
export function takenWithUnit(tasks: Tasks, key: string, requests: ResourceAmounts): ResourceAmounts {
  const before = unitCapacityOf(tasks, key);
  const inside = { ...before.inside };
  addAmounts(inside, requests);
  const taken = unitOverflow({ ...before, inside });
  addAmounts(taken, unitOverflow(before), -1);
  return { ...taken, ...requestsOutsideUnit(requests) };
}
