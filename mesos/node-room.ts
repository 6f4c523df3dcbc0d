/** What of a node can be offered: what the tasks on it leave. Pure. */

import { takenBesideUnit, takenBeyond, type UnitRoom } from '../api/kinds/reservations/reservation-units.ts';
import type { Node, Task } from '../api/kinds/resources.ts';
import { requestedRoom } from '../api/kinds/scheduling/reclaimed-resources.ts';
import { allocatableOf } from '../api/kinds/tasks/devices.ts';
import { isTerminal } from '../api/kinds/tasks/task-phase.ts';
import { taskHostPorts, withoutAddress } from '../api/kinds/tasks/task-request.ts';
import { isConditionTrue } from '../api/meta/conditions.ts';
import { keyOf } from '../api/meta/object-meta.ts';
import { addAmounts, type ResourceAmounts } from '../api/meta/quantity.ts';
import type { Range } from '../client/mesos/messages.ts';
import { withoutPorts } from './port-ranges.ts';

/** Ports that frameworks choose from: those of Mesos' agents. Others are allotted by this cluster (allottedPorts). */
export const offeredPorts: Range = { begin: 31_000, end: 32_000 };

export interface NodeRoom {
  total: ResourceAmounts;
  /** At least nothing of each. */
  free: ResourceAmounts;
  /** Of `offeredPorts`, those that nobody has. */
  ports: Range[];
  /** Some of what is free is for one role alone (reservations/reserved-room.ts). */
  hasReserved?: boolean;
}

/** `tasks`: those bound to it; who has ended counts no more. `reserved`: what of them keeps room for roles. */
export function roomOf(node: Node, tasks: readonly Task[], reserved: ResourceAmounts = {}): NodeRoom {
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
    take(unit ? takenBesideUnit(need.room) : need.room);
    ports.push(...need.ports);
  }
  for (const unit of units.values()) take(takenBeyond(unit));
  const room = { total, free, ports: withoutPorts(offeredPorts, ports) };
  if (Object.keys(reserved).length === 0) return room;
  return { ...room, free: { ...free, ...reserved }, hasReserved: true };
}

interface Need {
  room: Readonly<ResourceAmounts>;
  ports: readonly number[];
}

/** Worked out once: the room of a node is asked for anew with each task that is launched there. */
const needs = new WeakMap<Task['spec'], Need>();

function needOf(task: Task): Need {
  let need = needs.get(task.spec);
  if (!need) {
    // Which addresses of the node have a port is nothing that Mesos could say.
    const ports = taskHostPorts(task.spec).map((key) => Number(withoutAddress(key).split('/')[1]));
    needs.set(task.spec, (need = { room: requestedRoom(task), ports }));
  }
  return need;
}

/** By key: those that keep room there. */
function unitsOf(tasks: readonly Task[]): Map<string, UnitRoom> {
  const units = new Map<string, UnitRoom>();
  for (const task of tasks)
    if (task.spec.reservation !== undefined)
      units.set(keyOf(task), { key: keyOf(task), size: needOf(task).room, inside: {} });
  return units;
}

/** Of the unit that the task is in. */
function unitKey({ metadata, spec }: Task): string {
  return `${metadata.namespace}/${spec.unit}`;
}

/** Whether it may be offered at all: it is heard of, and open for any task. */
export function isOffered({ metadata, spec, status }: Node): boolean {
  return (
    metadata.deletionTimestamp === undefined &&
    !spec.unschedulable &&
    isConditionTrue(status.conditions, 'Ready') &&
    !(spec.taints ?? []).some(({ effect }) => effect !== 'PreferNoSchedule')
  );
}
