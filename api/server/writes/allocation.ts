/**
 * What is set aside on each node: one record per node, `/registry/allocations/<node>`, outside any served
 * kind. Whoever binds a task, ends it or removes it changes the record in the same transaction, so at every
 * revision the record is exactly the bound tasks that are not over (guarantee R6, R8).
 */

import { reservationOf, takenBesideUnit } from '../../kinds/reservations/reservation-units.ts';
import { asLent } from '../../kinds/scheduling/reclaimed-resources.ts';
import { chooseDevices, type DeviceShares, freeOf, gpuMilli, sharesOf } from '../../kinds/tasks/devices.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import { isTerminal } from '../../kinds/tasks/task-phase.ts';
import { areSamePort, taskHostPorts, taskRequests } from '../../kinds/tasks/task-request.ts';
import { addAmounts, formatAmount, type ResourceAmounts } from '../../meta/quantity.ts';
import type { Compare, KeyValue, Operation } from '../../store/store.ts';
import { allocationKey } from '../objects/keys.ts';
import { addInsiders } from './unit-room.ts';

export interface Allocation {
  /** By `namespace/name` of the task. */
  tasks: Record<string, TaskAllocation>;
  /** Bytes of the disk that volumes have, by name; they stay when tasks end. */
  volumes?: Record<string, number>;
}

/** The record as the store holds it. */
export type AllocationRecord = Pick<KeyValue, 'value' | 'modRevision'>;

/** What was made of a record, and is not stored yet. */
export interface PlannedRecord {
  allocation: Allocation;
  /** Of the record that it replaces. */
  modRevision: number;
}

export interface TaskAllocation {
  /** cpu in milli, everything else in whole units; every task takes one of `pods`. */
  requests: ResourceAmounts;
  /** Its cpu and memory are lent: what others reserve and do not use. */
  lent?: true;
  /** Ports taken on the node, as hostPortKey writes them. */
  ports: string[];
  /** Thousandths of devices, by name. */
  devices?: DeviceShares;
  /** Claims it mounts, `namespace/name`. */
  claims?: string[];
  /** Of a unit: its reservation, `namespace/name`. */
  reservation?: string;
  /** The unit whose room it takes, by its key in the record. */
  unit?: string;
}

/** The node's disk, as a resource. */
export const diskResource = 'ephemeral-storage';

/**
 * An allocation as it is written: what tasks have alike is there once. A node has many tasks of few jobs, and all of
 * its record is read and written with each of their binds and ends.
 */
interface WrittenAllocation extends Partial<Allocation> {
  alike?: Alike[];
}

interface Alike {
  held: TaskAllocation;
  tasks: string[];
}

/** The caller may change it. */
export function readAllocation(record: AllocationRecord | PlannedRecord | undefined): Allocation {
  if (!record) return { tasks: {} };
  if ('allocation' in record) return { ...record.allocation, tasks: { ...record.allocation.tasks } };
  // Earlier versions wrote each task with its own.
  const { alike = [], tasks = {}, ...rest } = JSON.parse(record.value.toString()) as WrittenAllocation;
  for (const { held, tasks: keys } of alike) for (const key of keys) tasks[key] = held;
  return { tasks, ...rest };
}

function writtenAllocation({ tasks, ...rest }: Allocation): WrittenAllocation {
  /** By what is held, and by its text: what was read alike is one object, what is new may be equal to it. */
  const groups = new Map<TaskAllocation | string, Alike>();
  for (const [key, held] of Object.entries(tasks)) {
    let group = groups.get(held);
    if (!group) {
      const text = JSON.stringify(held);
      group = groups.get(text) ?? { held, tasks: [] };
      groups.set(held, group).set(text, group);
    }
    group.tasks.push(key);
  }
  return { alike: [...new Set(groups.values())], ...rest };
}

export function taskAllocation(task: Task): TaskAllocation {
  const { spec } = task;
  const reservation = reservationOf(task);
  return {
    requests: taskRequests(spec),
    ports: taskHostPorts(spec),
    ...(reservation === undefined ? {} : { reservation }),
  };
}

/** What a task takes of its node's room, as roomOf names it; one with a unit has the rest from there. */
export function takenBy({
  requests,
  lent,
  unit,
}: Pick<TaskAllocation, 'requests' | 'lent' | 'unit'>): ResourceAmounts {
  if (unit !== undefined) return takenBesideUnit(requests);
  return lent ? asLent(requests) : requests;
}

/** What all tasks and volumes of the record take together. */
export function sumOf({ tasks, volumes = {} }: Allocation): ResourceAmounts {
  const sum: ResourceAmounts = {};
  for (const bytes of Object.values(volumes)) sum[diskResource] = (sum[diskResource] ?? 0) + bytes;
  const insiders: TaskAllocation[] = [];
  for (const task of Object.values(tasks)) {
    if (task.unit === undefined) addAmounts(sum, takenBy(task));
    else if (Object.hasOwn(tasks, task.unit)) insiders.push(task);
    // Its unit is gone: what it has is the node's again.
    else addAmounts(sum, task.requests);
  }
  if (insiders.length > 0) addInsiders(sum, tasks, insiders);
  return sum;
}

/** What a node has and what of it is taken. `used` is the sum of the allocation. */
export interface NodeSpace {
  allocation: Allocation;
  used: ResourceAmounts;
  /** All there is, by the names of roomOf. */
  room: ResourceAmounts;
  /** Names of its devices. */
  devices: readonly string[];
  /** Where it keeps volumes; undefined: it has no place for them. */
  volumeDirectory: string | undefined;
  /** Its tasks are plain processes: other nodes on the same machine may have the same ports. */
  sharesPorts: boolean;
}

/** Why the task does not fit beside what is there, in numbers; undefined when it does. */
export function misfit({ allocation, used, room }: NodeSpace, task: TaskAllocation): string | undefined {
  for (const [name, amount] of Object.entries(takenBy(task))) {
    const total = room[name] ?? (name === 'pods' ? Number.POSITIVE_INFINITY : 0);
    const free = total - (used[name] ?? 0);
    if (amount > 0 && amount > free) {
      const [wants, has] = [formatAmount(name, amount), formatAmount(name, Math.max(0, free))];
      return `it needs ${name} ${wants}, and ${has} of ${formatAmount(name, total)} is free`;
    }
  }
  for (const port of task.ports) {
    const holder = Object.entries(allocation.tasks).find(([, { ports }]) =>
      ports.some((other) => areSamePort(port, other)),
    );
    if (holder) return `port ${port} is taken by task ${holder[0]}`;
  }
  return undefined;
}

/** With the devices the task gets; undefined when there are none for it. */
export function withDevices(
  { allocation, devices }: NodeSpace,
  task: TaskAllocation,
): TaskAllocation | undefined {
  const milli = task.requests[gpuMilli] ?? 0;
  if (milli === 0) return task;
  const shares = Object.values(allocation.tasks).map((one) => one.devices ?? {});
  const chosen = chooseDevices(freeOf(devices, shares), milli);
  return chosen && { ...task, devices: sharesOf(devices, chosen, milli) };
}

export interface AllocationWrite {
  next: Allocation;
  compare: Compare;
  operation: Operation | undefined;
}

/** The part of a transaction that writes the record, on condition that it is still `record`. */
export function allocationWrite(
  node: string,
  record: Pick<AllocationRecord, 'modRevision'> | undefined,
  next: Allocation,
): AllocationWrite {
  const key = allocationKey(node);
  const compare = { key, modRevision: record?.modRevision ?? 0 };
  if (Object.keys(next.tasks).length + Object.keys(next.volumes ?? {}).length === 0)
    return { next, compare, operation: record ? { type: 'delete', key } : undefined };
  let bytes: Buffer | undefined;
  const operation: Operation = {
    type: 'put',
    key,
    // Of several in one transaction only the last is stored: the others need no bytes.
    get value() {
      return (bytes ??= Buffer.from(JSON.stringify(writtenAllocation(next))));
    },
  };
  return { next, compare, operation };
}

/** The allocation without the task; undefined when it was not in it. */
export function withoutTask(allocation: Allocation, key: string): Allocation | undefined {
  if (!Object.hasOwn(allocation.tasks, key)) return undefined;
  const { [key]: _gone, ...tasks } = allocation.tasks;
  return { ...allocation, tasks };
}

export function withoutVolume({ volumes = {}, ...rest }: Allocation, name: string): Allocation {
  const { [name]: _gone, ...others } = volumes;
  return Object.keys(others).length > 0 ? { ...rest, volumes: others } : rest;
}

/** Whether a task in this state has something set aside on a node. */
export function holdsAllocation(nodeName: string | undefined, phase: string | undefined): nodeName is string {
  return nodeName !== undefined && !isTerminal(phase as Task['status']['phase'] | undefined);
}
