/**
 * Identifies tasks that cannot be created with `spec.nodeName` already set. Examples are tasks that use
 * volumes, devices or ports. These resources are assigned only in the separate step that binds a task to a
 * node. Pure functions.
 */

import { gpuMilli } from '../tasks/devices.ts';
import { claimKeysOf } from '../tasks/task-references.ts';
import { requestsDynamicPort, taskRequests } from '../tasks/task-request.ts';
import type { Task } from '../tasks/task-schema.ts';
import { reservationFor } from './reservation-units.ts';

/**
 * Returns why the task cannot be created with `spec.nodeName` already set, or undefined if it can. For
 * example, GPUs and dynamic host ports are assigned when an existing task is bound to a node. A task that
 * needs them must be created first, and bound in a separate request.
 */
export function whyBoundLater(task: Pick<Task, 'metadata' | 'spec'>): string | undefined {
  const { containers, initContainers = [], schedulingGates = [] } = task.spec;
  if (schedulingGates.length > 0) return 'the task has scheduling gates';
  if (reservationFor(task) !== undefined)
    return 'the task uses a Reservation, so the scheduler must choose which part of the reserved capacity to use when it binds the task';
  if (claimKeysOf(task).length > 0)
    return 'the task uses PersistentVolumeClaims, which are resolved when the task is bound to a node';
  if ((taskRequests(task.spec)[gpuMilli] ?? 0) > 0)
    return 'the task requests GPUs, which are assigned during binding';
  if ([...containers, ...initContainers].some(({ ports = [] }) => ports.some(requestsDynamicPort)))
    return 'the task requests dynamic host ports, which are allocated during binding';
  return undefined;
}
