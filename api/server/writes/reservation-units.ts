/**
 * Accounts for Reservations in a node's resource allocation. A Reservation holds capacity through placeholder
 * tasks, called units, which run nothing. A real task can be bound to a unit. For as long as the unit exists,
 * that task uses the unit's capacity instead of the node's.
 *
 * The write that binds or terminates the task also moves the capacity between the unit and the task. No other
 * task can therefore take the capacity in between.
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

/** The fields of a task's allocation that reservation accounting needs. */
interface Held {
  requests: ResourceAmounts;
  reservation?: string;
  unit?: string;
}

type Tasks = Readonly<Record<string, Held>>;

/**
 * Adds to `sum` the node resources that are used by tasks running inside a Reservation. The Reservation's own
 * capacity is not added here. Each of these tasks still counts toward the node's pod limit. If the tasks
 * request more than the Reservation holds for them, the excess also counts against the node.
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
 * Chooses the reserved capacity that a task should use on a node. A Reservation holds capacity through
 * placeholder tasks, and this function returns the key of the chosen placeholder. The task must fit in that
 * placeholder's free capacity, unless an annotation on the task allows a partial fit.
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
 * A Reservation holds node capacity through placeholder tasks, and `key` identifies one of them. Returns the
 * additional node resources that a task would use if it ran on that placeholder's capacity. Resources that
 * the placeholder already holds are not counted.
 */
export function takenWithUnit(tasks: Tasks, key: string, requests: ResourceAmounts): ResourceAmounts {
  const before = unitCapacityOf(tasks, key);
  const inside = { ...before.inside };
  addAmounts(inside, requests);
  const taken = unitOverflow({ ...before, inside });
  addAmounts(taken, unitOverflow(before), -1);
  return { ...taken, ...requestsOutsideUnit(requests) };
}
