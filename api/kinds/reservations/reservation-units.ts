/**
 * Links Reservations, their units and the tasks that use them, and accounts for the capacity of a unit. A
 * unit is a placeholder task that holds capacity on one node. The scheduler and the API server's binding both
 * use these rules. Does not load any schema.
 */
import { addAmounts, type ResourceAmounts } from '../../meta/quantity.ts';
import { reservationLabel } from '../jobs/job-labels.ts';
import type { Task } from '../tasks/task.ts';
import { taskRequests } from '../tasks/task-request.ts';

/** Annotation on a reservation unit: the unit waits for free capacity and does not preempt other tasks. */
export const nonPreemptingAnnotation = 'gantry.dev/patient';

/**
 * Annotation on a task: it uses whatever capacity remains in a reservation unit, and takes the rest from the
 * node.
 */
export const partlyReservedAnnotation = 'gantry.dev/partly-reserved';

/** The Reservation condition that reports whether its capacity is reserved, or will be by its start time. */
export const acceptedCondition = 'Accepted';

interface Labelled {
  metadata: { namespace?: string; labels?: Readonly<Record<string, string>> };
  spec: { reservation?: string };
}

/**
 * Returns `namespace/name` of the Reservation whose units the task may use. Returns undefined if the task has
 * no reservation label or is itself a unit.
 */
export function reservationFor({ metadata, spec }: Labelled): string | undefined {
  const name = metadata.labels?.[reservationLabel];
  return name === undefined || spec.reservation !== undefined ? undefined : `${metadata.namespace}/${name}`;
}

/**
 * Returns `namespace/name` of the Reservation that the task is a unit of, or undefined if the task is not a
 * unit.
 */
export function reservationOf({ metadata, spec }: Labelled): string | undefined {
  return spec.reservation === undefined ? undefined : `${metadata.namespace}/${spec.reservation}`;
}

export interface UnitCapacity {
  /** `namespace/name` of the placeholder task that represents the unit. */
  key: string;
  size: ResourceAmounts;
  /** The total requests of the tasks that are bound to the unit. */
  inside: ResourceAmounts;
}

/**
 * Finds the reservation units among `tasks`, and returns the size and usage of each, keyed by
 * `namespace/name`.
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

/** Returns the reservation unit that the task is bound to, if it is in `units`. */
export function unitIn(
  units: ReadonlyMap<string, UnitCapacity>,
  { metadata, spec }: Pick<Task, 'metadata' | 'spec'>,
): UnitCapacity | undefined {
  return spec.unit === undefined ? undefined : units.get(`${metadata.namespace}/${spec.unit}`);
}

/**
 * Returns the resources that a task in a unit still takes from the node itself. This is only its `pods` slot,
 * which units do not reserve.
 */
export function requestsOutsideUnit({ pods = 0 }: ResourceAmounts): ResourceAmounts {
  return pods === 0 ? {} : { pods };
}

/**
 * Returns how much of one resource is free in the unit. The result is negative if its tasks were resized
 * beyond the unit's size.
 */
export function freeInUnit({ size, inside }: UnitCapacity, resource: string): number {
  return (size[resource] ?? 0) - (inside[resource] ?? 0);
}

/**
 * Returns by how much the unit's tasks exceed its size. They fitted when they were bound, but may have been
 * resized since.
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
 * Returns the best-fitting unit: the one with the least free capacity that still fits `requests`, which keeps
 * other units empty. Ties are broken by name.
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
