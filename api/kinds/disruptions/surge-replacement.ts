/**
 * Surge eviction moves a task to another node without downtime. The old task keeps running until its
 * replacement is ready on another node. The replacement is a new task with the same job and index.
 *
 * First, the API server marks the old task as leaving (verbs/eviction.ts). The job controller then creates
 * the replacement, and later terminates the old task (controllers/workloads/job/plan-service.ts). If the replacement is
 * not ready in time, the move is abandoned and the old task stays.
 */

import { resolveCount } from '../../../lib/percent.ts';
import { conditionOf, isConditionTrue } from '../../meta/conditions.ts';
import type { Job } from '../jobs/job.ts';
import { desiredTaskCount, isFinished, progressSeconds } from '../jobs/job-state.ts';
import { annotatedWorkload } from '../pods/pod-owner.ts';
import type { Task } from '../tasks/task.ts';
import { leavingCondition } from '../tasks/task-phase.ts';

/**
 * Annotation on Eviction and Task, set by users. The value `first` requests a surge eviction: the task keeps
 * running until its replacement is ready. On a task, it applies to every eviction of that task.
 */
export const surgeAnnotation = 'gantry.dev/stand-in';
export const replacementFirst = 'first';
/** Annotation on Eviction, set by the client that requests a surge eviction. Why the task is being moved. */
export const moveReasonAnnotation = 'gantry.dev/reason';

/**
 * Returns why the job's tasks must terminate before their replacements start, or undefined if a replacement
 * can start first.
 */
export function whyCannotSurge(job: Job): string | undefined {
  const { type, suspend, runPolicy, identity, update } = job.spec;
  if (type === 'Batch') return 'it is a Batch job, whose tasks restart from the beginning on another node';
  if (type === 'PerNode') return 'it is a PerNode job, whose tasks are tied to their nodes';
  if (suspend || isFinished(job)) return 'the job is suspended or finished';
  if (runPolicy === 'AtMostOnce')
    return "the job's runPolicy is AtMostOnce, so a replacement cannot start while the old task is running";
  if (identity)
    return 'the job sets spec.identity, so a replacement task has the same name and cannot start until the old task is deleted';
  if (resolveCount(update.maxSurge, desiredTaskCount(job), 'up') === 0) return 'spec.update.maxSurge is 0';
  return undefined;
}

/**
 * Returns the deadline for moving the task to another node. If no new task is ready to replace it by then,
 * the move is abandoned. The deadline may be in the past. Returns undefined if the task is not marked as
 * leaving its node.
 */
export function leavingUntilMs(job: Job, { metadata, status }: Task): number | undefined {
  const leaving = conditionOf(status.conditions, leavingCondition);
  if (leaving?.status !== 'True' || metadata.deletionTimestamp !== undefined) return undefined;
  return Date.parse(leaving.lastTransitionTime ?? '') + progressSeconds(job) * 1000;
}

export function isLeaving(job: Job, task: Task, nowMs: number): boolean {
  const untilMs = leavingUntilMs(job, task);
  return untilMs !== undefined && nowMs < untilMs && whyCannotSurge(job) === undefined;
}

/**
 * Returns a key that a task shares with all its replacements: the namespace, job and index. The ReplicaSets
 * of a Deployment use the same indexes, so the key of their pods includes the ReplicaSet.
 */
export function taskSlotKey({ metadata, spec }: Task): string {
  const workload = annotatedWorkload(metadata);
  return `${metadata.namespace}/${spec.job}/${spec.index}${workload ? `/${workload.name}` : ''}`;
}

/**
 * Returns the tasks that can be terminated without reducing availability. A task qualifies if it is marked as
 * leaving its node and its replacement passes the `ready` check. The replacement is another task with the
 * same job and index.
 */
export function tasksWithReadyReplacement(
  tasks: readonly Task[],
  ready: (task: Task) => boolean,
): ReadonlySet<Task> {
  const leaving = tasks.filter(isMarkedLeaving);
  if (leaving.length === 0) return new Set();
  const taken = new Set(tasks.filter((task) => !isMarkedLeaving(task) && ready(task)).map(taskSlotKey));
  return new Set(leaving.filter((task) => taken.has(taskSlotKey(task))));
}

/** Returns the task's replacement: another task with the same job and index that is not being deleted. */
export function findReplacement(task: Task, tasks: readonly Task[]): Task | undefined {
  const { uid } = task.metadata;
  const place = taskSlotKey(task);
  return tasks.find(
    (other) =>
      taskSlotKey(other) === place &&
      other.metadata.uid !== uid &&
      other.metadata.deletionTimestamp === undefined,
  );
}

/**
 * Returns whether the task has the Leaving condition. Such a task keeps running until its replacement is
 * ready on another node, and is then terminated. Unlike `isLeaving`, this function does not check whether the
 * wait for the replacement has timed out.
 */
export function isMarkedLeaving({ status }: Pick<Task, 'status'>): boolean {
  return isConditionTrue(status.conditions, leavingCondition);
}
