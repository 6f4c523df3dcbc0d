/**
 * Computes how a write changes a node's allocation record, which lists the resources allocated on that node.
 * A terminated or deleted task releases all its resources. A task that has been resized releases the
 * resources that it no longer requests. A deleted volume releases its disk space, and an expanded volume takes
 * more.
 */
import type { AnyKind } from '../../kinds/define-kind.ts';
import { names } from '../../kinds/names.ts';
import type { Node } from '../../kinds/resources.ts';
import { schedulableCapacity } from '../../kinds/scheduling/reclaimed-resources.ts';
import { bytesOf, nodeThatHolds } from '../../kinds/storage/local-volume.ts';
import type { PersistentVolume } from '../../kinds/storage/persistent-volume.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import { taskRequests } from '../../kinds/tasks/task-request.ts';
import { isAdmitted, resizeInProgress } from '../../kinds/tasks/task-resize.ts';
import { ApiError } from '../../meta/api-error.ts';
import { isConditionTrue } from '../../meta/conditions.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { formatBytes } from '../../meta/quantity.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import { kindId } from '../objects/keys.ts';
import { storedPhases } from '../objects/stored-phases.ts';
import type { WatchCache } from '../watch/watch-cache.ts';
import {
  type Allocation,
  diskResource,
  holdsAllocation,
  sumOf,
  withoutTask,
  withoutVolume,
} from './allocation.ts';

export interface AllocationEdit {
  node: string;
  edit: (allocation: Allocation) => Allocation;
}

const taskKindId = kindId(names.Task);
const volumeKindId = kindId(names.PersistentVolume);

/**
 * The API server keeps a record of the resources that are allocated on each node. If a write frees resources,
 * for example by deleting a task, this function returns the matching edit to that record. Otherwise it
 * returns undefined. `next` is the object after the write, or undefined for a deletion.
 */
export function allocationEdit(
  kind: AnyKind,
  current: CachedObject,
  next: AnyObject | undefined,
): AllocationEdit | undefined {
  if (kindId(kind) === volumeKindId) return next ? undefined : volumeEdit(current);
  if (kindId(kind) !== taskKindId) return undefined;
  const node = current.field(kind, 'spec.nodeName');
  const [phaseBefore, phase] = storedPhases(kind, current, next);
  if (!holdsAllocation(node, phaseBefore)) return undefined;
  const { key } = current;
  if (!next || !holdsAllocation(node, phase))
    return { node, edit: (allocation) => withoutTask(allocation, key) ?? allocation };
  // Fast path: search the stored bytes for the resize-in-progress condition. Most status writes involve no
  // resize, so they can return here without parsing the task.
  if (!current.bytes.includes(resizeInProgress)) return undefined;
  const [before, after] = [current.parse(), next] as [Task, Task];
  const isDone =
    isConditionTrue(before.status.conditions, resizeInProgress) &&
    !isConditionTrue(after.status.conditions, resizeInProgress) &&
    isAdmitted(after);
  return isDone ? { node, edit: (allocation) => trimmed(allocation, key, before) } : undefined;
}

function volumeEdit(current: CachedObject): AllocationEdit | undefined {
  const volume = current.parse<PersistentVolume>();
  const node = nodeThatHolds(volume);
  return node === undefined
    ? undefined
    : { node, edit: (allocation) => withoutVolume(allocation, volume.metadata.name) };
}

/**
 * Returns the edit for a write that changes a local volume's capacity. The edit throws ApiError Forbidden if the
 * node's disk has no room for the growth.
 */
export function volumeResizeEdit(
  kind: AnyKind,
  { current, next }: { current: CachedObject; next: AnyObject | undefined },
  cache: WatchCache,
): AllocationEdit | undefined {
  if (kindId(kind) !== volumeKindId || !next) return undefined;
  const volume = current.parse<PersistentVolume>();
  const [node, bytes] = [nodeThatHolds(volume), bytesOf(next as PersistentVolume)];
  if (node === undefined || bytes === bytesOf(volume)) return undefined;
  const { name } = volume.metadata;
  const edit = (allocation: Allocation): Allocation => {
    const host = cache.kind(names.Node).get(node)?.parse<Node>();
    const total = (host && schedulableCapacity(host.status)[diskResource]) ?? 0;
    const free = Math.max(0, total - (sumOf(allocation)[diskResource] ?? 0));
    const growth = bytes - (allocation.volumes?.[name] ?? bytesOf(volume));
    if (growth > free)
      throw new ApiError(
        'Forbidden',
        `volume ${name} needs ${formatBytes(growth)} more, but node ${node} has only ${formatBytes(free)} of ${diskResource} that is not reserved`,
      );
    return { ...allocation, volumes: { ...allocation.volumes, [name]: bytes } };
  };
  return { node, edit };
}

/** Takes the stored task, because its Pod may show resources that an earlier version never allocated. */
function trimmed(allocation: Allocation, key: string, { spec }: Task): Allocation {
  const held = allocation.tasks[key];
  if (!held) return allocation;
  return {
    ...allocation,
    tasks: { ...allocation.tasks, [key]: { ...held, requests: taskRequests(spec) } },
  };
}
