/**
 * Computes the resources of a node that can be offered: its allocatable resources minus the requests of its
 * tasks.
 */

import {
  requestsOutsideUnit,
  type UnitCapacity,
  unitOverflow,
} from '../api/kinds/reservations/reservation-units.ts';
import type { Node, Task } from '../api/kinds/resources.ts';
import { accountedRequests } from '../api/kinds/scheduling/reclaimed-resources.ts';
import { allocatableOf } from '../api/kinds/tasks/devices.ts';
import { isTerminal } from '../api/kinds/tasks/task-phase.ts';
import { taskHostPorts, withoutAddress } from '../api/kinds/tasks/task-request.ts';
import { isConditionTrue } from '../api/meta/conditions.ts';
import { keyOf } from '../api/meta/object-meta.ts';
import { addAmounts, type ResourceAmounts } from '../api/meta/quantity.ts';
import type { Range } from '../client/mesos/messages.ts';
import { getOrCreate } from '../lib/maps.ts';
import { withoutPorts } from './port-ranges.ts';

/**
 * The range of host ports that is offered to frameworks. It matches the default range of a Mesos agent.
 * Gantry allocates its own ports from a separate range.
 */
export const offeredPorts: Range = { begin: 31_000, end: 32_000 };

export interface NodeResources {
  total: ResourceAmounts;
  /** The free amount of each resource. Never negative. */
  free: ResourceAmounts;
  /** The ports in `offeredPorts` that are not in use. */
  ports: Range[];
  /** Whether some of the free resources are reserved for a role (see `reservations/`). */
  hasReserved?: boolean;
}

/**
 * Returns a node's total and free resources. `tasks` lists the tasks bound to the node; terminated tasks are
 * ignored. `reserved` is the capacity that is reserved for Mesos roles but not in use.
 */
export function nodeResourcesOf(
  node: Node,
  tasks: readonly Task[],
  reserved: ResourceAmounts = {},
): NodeResources {
  const total = allocatableOf(node.status);
  const free = { ...total };
  const ports: number[] = [];
  const live = tasks.filter(({ status }) => !isTerminal(status.phase));
  const units = unitsOf(live);
  const take = (amounts: ResourceAmounts): void => {
    for (const name in amounts) if (name in free) free[name] = Math.max(0, free[name]! - amounts[name]!);
  };
  for (const task of live) {
    const unit = task.spec.unit === undefined ? undefined : units.get(unitKey(task));
    const need = needOf(task);
    if (unit) addAmounts(unit.inside, need.room);
    take(unit ? requestsOutsideUnit(need.room) : need.room);
    ports.push(...need.ports);
  }
  for (const unit of units.values()) take(unitOverflow(unit));
  const room = { total, free, ports: withoutPorts(offeredPorts, ports) };
  if (Object.keys(reserved).length === 0) return room;
  return { ...room, free: { ...free, ...reserved }, hasReserved: true };
}

interface Need {
  room: Readonly<ResourceAmounts>;
  ports: readonly number[];
}

/** Caches each task's requests, because a node's free resources are recomputed on every launch there. */
const needs = new WeakMap<Task['spec'], Need>();

function needOf(task: Task): Need {
  return getOrCreate(needs, task.spec, () => {
    // Keep only the number of each host port, because Mesos port resources cannot specify a host IP.
    const ports = taskHostPorts(task.spec).map((key) => Number(withoutAddress(key).split('/')[1]));
    return { room: accountedRequests(task), ports };
  });
}

/**
 * Returns the placeholder tasks among `tasks`, keyed by `namespace/name`. A placeholder task holds capacity
 * on a node for a Reservation.
 */
function unitsOf(tasks: readonly Task[]): Map<string, UnitCapacity> {
  const units = new Map<string, UnitCapacity>();
  for (const task of tasks)
    if (task.spec.reservation !== undefined)
      units.set(keyOf(task), { key: keyOf(task), size: needOf(task).room, inside: {} });
  return units;
}

/**
 * A Reservation holds capacity on a node with a placeholder task, which runs nothing. Returns the
 * `namespace/name` of the placeholder whose capacity the given task uses.
 */
function unitKey({ metadata, spec }: Task): string {
  return `${metadata.namespace}/${spec.unit}`;
}

/**
 * Returns whether the node can be offered: it is Ready, schedulable, not being deleted and has no blocking
 * taint.
 */
export function isOffered({ metadata, spec, status }: Node): boolean {
  return (
    metadata.deletionTimestamp === undefined &&
    !spec.unschedulable &&
    isConditionTrue(status.conditions, 'Ready') &&
    !(spec.taints ?? []).some(({ effect }) => effect !== 'PreferNoSchedule')
  );
}
