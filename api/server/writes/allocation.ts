/**
 * Tracks the resources allocated on each node. Every node has one internal allocation record in the store,
 * `/registry/allocations/<node>`. The transaction that binds, terminates or deletes a task also updates this
 * record. The record therefore always lists exactly the bound tasks that have not terminated. This ensures
 * that a node's capacity is never exceeded, and that a task's resources are not reused before the task has
 * stopped.
 */

import { requestsOutsideUnit, reservationOf } from '../../kinds/reservations/reservation-units.ts';
import { asReclaimedRequests } from '../../kinds/scheduling/reclaimed-resources.ts';
import {
  chooseDevices,
  chosenDeviceShares,
  type DeviceShares,
  freeDeviceCapacity,
  gpuMilli,
} from '../../kinds/tasks/devices.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import { isTerminal } from '../../kinds/tasks/task-phase.ts';
import { hostPortsConflict, taskHostPorts, taskRequests } from '../../kinds/tasks/task-request.ts';
import { addAmounts, formatAmount, type ResourceAmounts } from '../../meta/quantity.ts';
import type { Compare, KeyValue, Operation } from '../../store/store.ts';
import { allocationKey } from '../objects/keys.ts';
import { addTasksInUnits } from './reservation-units.ts';

export interface Allocation {
  /** The allocation of each task, keyed by `namespace/name`. */
  tasks: Record<string, TaskAllocation>;
  /** The disk space of each local volume in bytes, keyed by name. Volumes outlive their tasks. */
  volumes?: Record<string, number>;
}

/**
 * The serialized record of the resources that are allocated on one node, with the store revision at which the
 * record was last written.
 */
export type AllocationRecord = Pick<KeyValue, 'value' | 'modRevision'>;

/**
 * An update to the record of the resources allocated on a node. The update has not been committed to the
 * store yet.
 */
export interface PlannedRecord {
  allocation: Allocation;
  /** The modRevision of the stored allocation record that this update will replace. */
  modRevision: number;
}

export interface TaskAllocation {
  /**
   * The task's resource requests: CPU in millicores, everything else in whole units. They always include
   * `pods: 1`, which counts toward the node's pod limit.
   */
  requests: ResourceAmounts;
  /** Whether the task runs on reclaimed CPU and memory, which other tasks have reserved but are not using. */
  lent?: true;
  /** The host ports that the task uses, formatted by hostPortKey. */
  ports: string[];
  /** The task's share of each device in thousandths, keyed by device name. */
  devices?: DeviceShares;
  /** The PersistentVolumeClaims that the task mounts, as `namespace/name`. */
  claims?: string[];
  /**
   * Set only if the task exists just to hold capacity for a Reservation. The value is the `namespace/name` of
   * that Reservation.
   */
  reservation?: string;
  /**
   * Set only if the task runs on a Reservation's capacity. A Reservation holds its capacity through
   * placeholder tasks, which run nothing. The value is the `namespace/name` of the placeholder task whose
   * capacity this task uses.
   */
  unit?: string;
}

/** The resource name for the node's disk space. */
export const diskResource = 'ephemeral-storage';

/**
 * Each node has a record that lists the resources allocated to each of its tasks. This type is the stored
 * form of that record. Tasks with identical resources share one entry. Sharing keeps the record small,
 * because a node typically runs many tasks from only a few jobs. The size matters because the whole record is
 * rewritten whenever a task is bound or terminates.
 */
interface WrittenAllocation extends Partial<Allocation> {
  alike?: AllocationGroup[];
}

interface AllocationGroup {
  held: TaskAllocation;
  tasks: string[];
}

/**
 * Decodes the stored record of the resources that are allocated on a node. Returns a copy that the caller may
 * modify.
 */
export function readAllocation(record: AllocationRecord | PlannedRecord | undefined): Allocation {
  if (!record) return { tasks: {} };
  if ('allocation' in record) return { ...record.allocation, tasks: taskTable(record.allocation.tasks) };
  // The stored record has two possible fields for tasks, so read both. `alike` holds groups of tasks that
  // have equal resource allocations. `tasks` holds one entry per task, and was written by older Gantry
  // versions.
  const { alike = [], tasks: single, ...rest } = JSON.parse(record.value.toString()) as WrittenAllocation;
  const tasks = taskTable(single);
  for (const { held, tasks: keys } of alike) for (const key of keys) tasks[key] = held;
  return { tasks, ...rest };
}

/** V8 keeps an object without a prototype as a hash table. Otherwise it would build a hidden class for each task. */
function taskTable(tasks: Allocation['tasks'] | undefined): Allocation['tasks'] {
  return Object.assign(Object.create(null), tasks);
}

function writtenAllocation({ tasks, ...rest }: Allocation): WrittenAllocation {
  /**
   * Groups the node's tasks by their allocated resources, so that identical resources are written to the
   * store only once.
   *
   * Each group is in this map under two kinds of key:
   * - The resources object itself, for a fast lookup. Tasks that were read from the store share one such
   *   object if their resources are equal.
   * - The JSON text of the resources. A newly added task has its own resources object, so only the text finds
   *   its group.
   */
  const groups = new Map<TaskAllocation | string, AllocationGroup>();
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

/**
 * Returns the resources that a task takes from its node's capacity, keyed by resource name. For a task that
 * runs on reserved capacity, the resources that the Reservation provides are excluded.
 */
export function takenBy({
  requests,
  lent,
  unit,
}: Pick<TaskAllocation, 'requests' | 'lent' | 'unit'>): ResourceAmounts {
  if (unit !== undefined) return requestsOutsideUnit(requests);
  return lent ? asReclaimedRequests(requests) : requests;
}

/** Returns the total resources used by all tasks and volumes that are allocated on a node. */
export function sumOf({ tasks, volumes = {} }: Allocation): ResourceAmounts {
  const sum: ResourceAmounts = {};
  for (const bytes of Object.values(volumes)) sum[diskResource] = (sum[diskResource] ?? 0) + bytes;
  const reservedTasks: TaskAllocation[] = [];
  for (const task of Object.values(tasks)) {
    if (task.unit === undefined) addAmounts(sum, takenBy(task));
    else if (Object.hasOwn(tasks, task.unit)) reservedTasks.push(task);
    // The task was bound to capacity that a placeholder task held for a Reservation, but the placeholder has
    // been deleted. Count the task's requests directly against the node.
    else addAmounts(sum, task.requests);
  }
  if (reservedTasks.length > 0) addTasksInUnits(sum, tasks, reservedTasks);
  return sum;
}

/**
 * A node's capacity and current allocation. `used` is the total of the resources that are allocated on the
 * node.
 */
export interface NodeSpace {
  allocation: Allocation;
  used: ResourceAmounts;
  /** The node's total capacity for tasks, keyed by resource name. */
  capacity: ResourceAmounts;
  /** The names of the node's devices. */
  devices: readonly string[];
  /**
   * The directory in which the node stores local volumes. Undefined if the node does not support local
   * volumes.
   */
  volumeDirectory: string | undefined;
  /** The labels and volume types of the node, which decide the volumes that it can mount. */
  labels?: Record<string, string> | undefined;
  volumeTypes?: readonly string[] | undefined;
  volumeLimits?: readonly { type: string; count: number }[] | undefined;
  runtimeHandlers?: readonly string[];
  /** Whether the node's agent is too old to enforce task-level resources. */
  ignoresTaskResources?: boolean;
  /**
   * True if the node runs tasks as plain processes, without containers. Such a node shares its host ports
   * with any other nodes on the same machine, so automatically assigned ports should differ between those
   * nodes.
   */
  sharesPorts: boolean;
}

/** Returns a message that explains why the task does not fit on the node, or undefined if it fits. */
export function whyNotFitting(
  { allocation, used, capacity }: NodeSpace,
  task: TaskAllocation,
): string | undefined {
  for (const [name, amount] of Object.entries(takenBy(task))) {
    const total = capacity[name] ?? (name === 'pods' ? Number.POSITIVE_INFINITY : 0);
    const free = total - (used[name] ?? 0);
    if (amount > 0 && amount > free) {
      const [wants, has] = [formatAmount(name, amount), formatAmount(name, Math.max(0, free))];
      return `it needs ${name} ${wants}, but only ${has} of the total ${formatAmount(name, total)} is free`;
    }
  }
  for (const port of task.ports) {
    const holder = Object.entries(allocation.tasks).find(([, { ports }]) =>
      ports.some((other) => hostPortsConflict(port, other)),
    );
    if (holder) return `port ${port} is taken by task ${holder[0]}`;
  }
  return undefined;
}

/**
 * Assigns GPU devices to a task, and returns the task's updated resource allocation. Returns undefined if the
 * node does not have enough free GPU capacity.
 */
export function withDevices(
  { allocation, devices }: NodeSpace,
  task: TaskAllocation,
): TaskAllocation | undefined {
  const milli = task.requests[gpuMilli] ?? 0;
  if (milli === 0) return task;
  const shares = Object.values(allocation.tasks).map((one) => one.devices ?? {});
  const chosen = chooseDevices(freeDeviceCapacity(devices, shares), milli);
  return chosen && { ...task, devices: chosenDeviceShares(devices, chosen, milli) };
}

export interface AllocationWrite {
  next: Allocation;
  compare: Compare;
  operation: Operation | undefined;
}

/**
 * Prepares a write of a node's allocation record, the store entry that lists the resources allocated to the
 * node's tasks and volumes. The caller adds the result to a transaction. That transaction fails if the entry
 * has changed since `record` was read.
 */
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
    // Serialize the record lazily. If a transaction writes this record several times, only the last value is
    // stored, so the earlier values never need to be serialized.
    get value() {
      return (bytes ??= Buffer.from(JSON.stringify(writtenAllocation(next))));
    },
  };
  return { next, compare, operation };
}

/**
 * Returns a node's resource allocation record with the task removed, or undefined if the record does not list
 * the task.
 */
export function withoutTask(allocation: Allocation, key: string): Allocation | undefined {
  if (!Object.hasOwn(allocation.tasks, key)) return undefined;
  const tasks = taskTable(allocation.tasks);
  delete tasks[key];
  return { ...allocation, tasks };
}

export function withoutVolume({ volumes = {}, ...rest }: Allocation, name: string): Allocation {
  const { [name]: _gone, ...others } = volumes;
  return Object.keys(others).length > 0 ? { ...rest, volumes: others } : rest;
}

/** Returns whether a task holds node resources, which is the case if it is bound and has not terminated. */
export function holdsAllocation(nodeName: string | undefined, phase: string | undefined): nodeName is string {
  return nodeName !== undefined && !isTerminal(phase as Task['status']['phase'] | undefined);
}
