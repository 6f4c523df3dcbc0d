/**
 * Handles tasks that are created with `spec.nodeName` already set. The user needs permission to bind tasks.
 * One transaction stores the task and allocates its resources on the node. Some tasks cannot be created this
 * way, and must be bound after creation (kinds/reservations/late-binding.ts).
 *
 * A local volume that the volume controller creates for another scheduler takes its disk space in the same way.
 */
import { names } from '../../kinds/names.ts';
import { whyBoundLater } from '../../kinds/reservations/late-binding.ts';
import { bytesOf, nodeThatHolds } from '../../kinds/storage/local-volume.ts';
import type { PersistentVolume } from '../../kinds/storage/persistent-volume.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import { withCondition } from '../../meta/conditions.ts';
import { type AnyObject, keyOf } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import { conflict } from '../objects/object-lifecycle.ts';
import { componentNames } from '../user.ts';
import type { Placement } from '../writes/allocated-writes.ts';
import { diskResource, sumOf, taskAllocation, whyNotFitting } from '../writes/allocation.ts';
import { missingSupportReason, nodeSupplyOf } from './bind-transaction.ts';

/**
 * Prepares the creation of a task that already has `spec.nodeName` set. Sets the task's Scheduled condition,
 * and returns the data needed to allocate the task's resources on that node. Returns undefined if the object
 * is not a task or has no `spec.nodeName`. Some tasks, such as those that request GPUs, must be created
 * without a node and bound in a second step. For those tasks, throws ApiError Conflict.
 */
export function placementOf(
  { served, backend, user }: Pick<Call, 'served' | 'backend' | 'user'>,
  object: AnyObject,
): Placement | undefined {
  if (kindId(served.kind) === kindId(names.PersistentVolume) && user.name === componentNames.controllers)
    return volumePlacement(object as PersistentVolume);
  if (kindId(served.kind) !== kindId(names.Task)) return undefined;
  const task = object as Task;
  const { nodeName: node } = task.spec;
  if (node === undefined) return undefined;
  const { name } = task.metadata;
  const held = taskAllocation(task);
  const obstacle = whyBoundLater(task);
  if (obstacle !== undefined)
    throw conflict(
      names.Task,
      name,
      `${obstacle}; create it without spec.nodeName, then bind it to a node through the tasks/binding subresource`,
    );
  const scheduled = { type: 'Scheduled', status: 'True' } as const;
  task.status.conditions = withCondition(task.status.conditions, scheduled, backend.clock.now());
  const key = keyOf(task);
  return {
    node,
    take: (allocation, host) => {
      const used = sumOf(allocation);
      const why = Object.hasOwn(allocation.tasks, key)
        ? 'the node still has resources allocated to an earlier task with the same name'
        : (missingSupportReason(task, host.fact(nodeSupplyOf)) ??
          whyNotFitting({ allocation, used, ...host.fact(nodeSupplyOf) }, held));
      if (why !== undefined) throw conflict(names.Task, name, `it does not fit on node ${node}: ${why}`);
      return { ...allocation, tasks: { ...allocation.tasks, [key]: held } };
    },
  };
}

function volumePlacement(volume: PersistentVolume): Placement | undefined {
  const node = nodeThatHolds(volume);
  if (node === undefined) return undefined;
  const { name } = volume.metadata;
  const bytes = bytesOf(volume);
  return {
    node,
    take: (allocation, host) => {
      // The volume already exists, so do not allocate its space twice. The create then fails as a duplicate.
      if (allocation.volumes?.[name] !== undefined) return allocation;
      const space = { allocation, used: sumOf(allocation), ...host.fact(nodeSupplyOf) };
      const why = whyNotFitting(space, { requests: { [diskResource]: bytes }, ports: [] });
      if (why !== undefined)
        throw conflict(names.PersistentVolume, name, `it does not fit on node ${node}: ${why}`);
      return { ...allocation, volumes: { ...allocation.volumes, [name]: bytes } };
    },
  };
}
