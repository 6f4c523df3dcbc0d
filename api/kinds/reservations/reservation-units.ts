/**
 * Capacity accounting for Reservations. A Reservation consists of units. A unit is a placeholder task: it
 * runs nothing and only holds capacity on one node. Real tasks can then run in that capacity.
 *
 * This file finds the Reservation and the unit that a task uses, and computes how much of a unit is free. The
 * scheduler and the API server both apply these rules when they bind tasks to nodes.
 */
import { addAmounts, type ResourceAmounts } from '../../meta/quantity.ts';
import { reservationLabel } from '../jobs/job-labels.ts';
import type { Task } from '../tasks/task.ts';
import { taskRequests } from '../tasks/task-request.ts';

/**
 * Annotation on Task, set by the reservation controller. Makes the placeholder task of a Reservation wait for free
 * capacity instead of preempting other tasks.
 */
export const nonPreemptingAnnotation = 'gantry.dev/patient';

/**
 * Annotation on Task, set by the Mesos master. Lets the task use a Reservation whose remaining capacity is too
 * small. The task gets the rest from the node's free capacity.
 */
export const partlyReservedAnnotation = 'gantry.dev/partly-reserved';

/**
 * The type of the condition that reports whether a Reservation can be met. That is the case if the requested
 * capacity is already reserved, or will be reserved by the Reservation's start time.
 */
export const acceptedCondition = 'Accepted';

interface Labelled {
  metadata: { namespace?: string; labels?: Readonly<Record<string, string>> };
  spec: { reservation?: string };
}

/**
 * Returns the Reservation whose capacity the task may use, as `namespace/name`. Returns undefined if the task
 * has no reservation label. Also returns undefined if the task exists only to hold capacity for a
 * Reservation.
 */
export function reservationFor({ metadata, spec }: Labelled): string | undefined {
  const name = metadata.labels?.[reservationLabel];
  return name === undefined || spec.reservation !== undefined ? undefined : `${metadata.namespace}/${name}`;
}

/**
 * If the task is a placeholder that holds capacity for a Reservation, returns `namespace/name` of that
 * Reservation. Otherwise returns undefined.
 */
export function reservationOf({ metadata, spec }: Labelled): string | undefined {
  return spec.reservation === undefined ? undefined : `${metadata.namespace}/${spec.reservation}`;
}

export interface UnitCapacity {
  /**
   * The `namespace/name` of a placeholder task, which runs no process and only holds capacity for a
   * Reservation.
   */
  key: string;
  size: ResourceAmounts;
  /** The total requests of the tasks that run in this reserved capacity. */
  inside: ResourceAmounts;
}

/**
 * Finds the placeholder tasks among `tasks`. A placeholder task holds capacity on a node for a Reservation.
 * For each one, returns how much capacity it holds and how much of that capacity other tasks use. The result
 * is keyed by the placeholder's `namespace/name`.
 */
export function unitCapacities(tasks: readonly Pick<Task, 'metadata' | 'spec'>[]): Map<string, UnitCapacity> {
  const units = new Map<string, UnitCapacity>();
  for (const { metadata, spec } of tasks) {
    if (spec.reservation === undefined) continue;
    const key = `${metadata.namespace}/${metadata.name}`;
    units.set(key, { key, size: taskRequests(spec), inside: {} });
  }
  for (const task of tasks) {
    const unit = unitIn(units, task);
    if (unit) addAmounts(unit.inside, taskRequests(task.spec));
  }
  return units;
}

/**
 * A Reservation holds capacity on nodes by means of placeholder tasks, called units. A real task uses that
 * capacity by naming a unit in `spec.unit`. Returns that unit's entry in `units`, which is keyed by
 * `namespace/name`. Returns undefined if the task names no unit, or if the unit is not in the map.
 */
export function unitIn(
  units: ReadonlyMap<string, UnitCapacity>,
  { metadata, spec }: Pick<Task, 'metadata' | 'spec'>,
): UnitCapacity | undefined {
  return spec.unit === undefined ? undefined : units.get(`${metadata.namespace}/${spec.unit}`);
}

/**
 * Returns the part of a task's requests that counts against the node even if the task runs in a Reservation's
 * capacity. This is only the `pods` resource, because every task counts toward the node's pod limit.
 */
export function requestsOutsideUnit({ pods = 0 }: ResourceAmounts): ResourceAmounts {
  return pods === 0 ? {} : { pods };
}

/**
 * A placeholder task holds capacity for a Reservation. Returns how much of one resource is still unused in
 * that capacity. The result is negative if the tasks that run in it were resized to more than it holds.
 */
export function freeInUnit({ size, inside }: UnitCapacity, resource: string): number {
  return (size[resource] ?? 0) - (inside[resource] ?? 0);
}

/**
 * A Reservation holds resources in blocks, called units, each on one node. Returns, for each resource, how
 * much more the tasks that use this unit request than the unit holds. For example, if they request 3 CPUs of
 * a 2-CPU unit, the result is 1 CPU. Tasks must fit when they are bound, so only a later resize can cause
 * this.
 */
export function unitOverflow(unit: UnitCapacity): ResourceAmounts {
  const beyond: ResourceAmounts = {};
  for (const resource in unit.inside) {
    const left = freeInUnit(unit, resource);
    if (resource !== 'pods' && left < 0) beyond[resource] = -left;
  }
  return beyond;
}

export function fitsInUnit(unit: UnitCapacity, requests: ResourceAmounts): boolean {
  for (const resource in requests)
    if (resource !== 'pods' && requests[resource]! > 0 && requests[resource]! > freeInUnit(unit, resource))
      return false;
  return true;
}

/**
 * A Reservation holds resources in blocks, called units, each on one node. Returns the unit that a task with
 * these `requests` should use, or undefined if none has room. Picks the fullest unit that has room, which
 * leaves the emptier ones for larger tasks. Ties are broken by name.
 */
export function chooseUnit(
  units: Iterable<UnitCapacity>,
  requests: ResourceAmounts,
): UnitCapacity | undefined {
  let best: UnitCapacity | undefined;
  for (const unit of units)
    if (fitsInUnit(unit, requests) && (!best || isTighter(unit, best, requests))) best = unit;
  return best;
}

function isTighter(unit: UnitCapacity, best: UnitCapacity, requests: ResourceAmounts): boolean {
  for (const resource of Object.keys(requests).sort()) {
    const difference = freeInUnit(unit, resource) - freeInUnit(best, resource);
    if (resource !== 'pods' && difference !== 0) return difference < 0;
  }
  return unit.key < best.key;
}
