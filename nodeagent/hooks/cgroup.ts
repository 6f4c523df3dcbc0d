/**
 * Creates the task's cgroup and applies the task-level limits. The task's cgroup is a child of the node's
 * cgroup or of that of its builds, and the parent of its containers' cgroups.
 */

import { isBuildTask } from '../../api/kinds/images/builder-task.ts';
import { isDataTask } from '../../api/kinds/storage/volume-names.ts';
import { buildCgroupOf, prepareBuildCgroup } from '../cgroup/build-cgroup.ts';
import type { NodeFacts } from '../node/node-facts.ts';
import { runtimeTypeOf } from '../runtime/oci/runtimes/runtime-types.ts';
import { holderId } from '../runtime/shared-processes.ts';
import { dataTaskLimits } from '../task/data-task-weight.ts';
import { wholeTaskLimits } from '../task/limits.ts';
import type { TaskRecord } from '../task/task-record.ts';
import type { StartHook } from './hook.ts';

export const cgroupHook: StartHook = async ({ node, record, spec, tasks }) => {
  const path = taskCgroup(node, record);
  spec.cgroupPath = path;
  if (!node.cgroups) return undefined;
  if (node.tasksLimits && isBuildTask(record.task.spec))
    await prepareBuildCgroup(node.cgroups, node.cgroupParent, node.tasksLimits);
  await node.cgroups.createBelow(path);
  if (spec.sharedProcesses) spec.sharedProcesses.cgroupDirectory = node.cgroups.directory(path);
  const limits = isDataTask(record.task)
    ? await dataTaskLimits(node, record, tasks())
    : wholeTaskLimits(record.task.spec, node.memoryBytes);
  await node.cgroups.limit(path, limits);
  return undefined;
};

/** Kills any processes left in the task's cgroup and removes the cgroup. */
export async function removeTaskCgroup(node: NodeFacts, record: TaskRecord): Promise<void> {
  const path = taskCgroup(node, record);
  await node.cgroups?.killAll(path);
  await node.cgroups?.remove(path);
}

export function taskCgroup(
  { cgroupParent }: Pick<NodeFacts, 'cgroupParent'>,
  { uid, task }: Pick<TaskRecord, 'uid' | 'task'>,
): string {
  return `${isBuildTask(task.spec) ? buildCgroupOf(cgroupParent) : cgroupParent}/${uid}`;
}

/** Returns the cgroup in which a container runs. In a sandbox, all containers share the sandbox's cgroup. */
export function containerCgroup(
  node: Pick<NodeFacts, 'cgroupParent'>,
  record: Pick<TaskRecord, 'uid' | 'task'>,
  cid: string,
): string {
  const { hasOwnKernel } = runtimeTypeOf(record.task.spec.runtimeHandler);
  return `${taskCgroup(node, record)}/${hasOwnKernel ? holderId(record.uid) : cid}`;
}
