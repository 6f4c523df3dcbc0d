/**
 * Moves without a gap: a task that is to leave its node stays until another of its index, its stand-in, is ready
 * elsewhere. The API server marks it (verbs/eviction.ts), the job controller makes the stand-in and ends the task
 * (controllers/job/plan-service.ts). A move is given up when there is no stand-in in time; the task stays then.
 * Loads no schema.
 */

import { resolveCount } from '../../../lib/percent.ts';
import { conditionOf, isConditionTrue } from '../../meta/conditions.ts';
import type { Job } from '../jobs/job.ts';
import { isFinished, progressSeconds, wantedTasks } from '../jobs/job-state.ts';
import type { Task } from '../tasks/task.ts';
import { leavingCondition } from '../tasks/task-phase.ts';

/** Annotation of an Eviction, or of a task for all its evictions: with the value `first` the stand-in comes first. */
export const standInAnnotation = 'gantry.dev/stand-in';
export const standInFirst = 'first';
/** Annotation of such an Eviction: why, in words for people. */
export const moveReasonAnnotation = 'gantry.dev/reason';

/** Why tasks of the job end before others take their place; undefined: the other comes first. */
export function whyNoStandIn(job: Job): string | undefined {
  const { type, suspend, runPolicy, identity, update } = job.spec;
  if (type === 'Batch') return 'it is batch work, which begins anew elsewhere';
  if (type === 'PerNode') return 'it belongs to its node';
  if (suspend || isFinished(job)) return 'its job does not run';
  if (runPolicy === 'AtMostOnce') return 'its runPolicy is AtMostOnce';
  if (identity) return 'its name is that of one task';
  if (resolveCount(update.maxSurge, wantedTasks(job), 'up') === 0) return 'spec.update.maxSurge is 0';
  return undefined;
}

/** When a move of the task is, or was, given up; undefined: it is not to leave. */
export function leavingUntilMs(job: Job, { metadata, status }: Task): number | undefined {
  const leaving = conditionOf(status.conditions, leavingCondition);
  if (leaving?.status !== 'True' || metadata.deletionTimestamp !== undefined) return undefined;
  return Date.parse(leaving.lastTransitionTime ?? '') + progressSeconds(job) * 1000;
}

export function isLeaving(job: Job, task: Task, nowMs: number): boolean {
  const untilMs = leavingUntilMs(job, task);
  return untilMs !== undefined && nowMs < untilMs && whyNoStandIn(job) === undefined;
}

/** Of a task and all that come after it at its place in the job. */
export function placeKeyOf({ metadata, spec }: Task): string {
  return `${metadata.namespace}/${spec.job}/${spec.index}`;
}

/** Of these tasks, those that are to leave their nodes and have stand-ins that are `ready`: they are missed by nobody. */
export function relievedTasks(tasks: readonly Task[], ready: (task: Task) => boolean): ReadonlySet<Task> {
  const leaving = tasks.filter(isMarked);
  if (leaving.length === 0) return new Set();
  const taken = new Set(tasks.filter((task) => !isMarked(task) && ready(task)).map(placeKeyOf));
  return new Set(leaving.filter((task) => taken.has(placeKeyOf(task))));
}

/** Another task of its place that is not told to end. */
export function standInOf(task: Task, tasks: readonly Task[]): Task | undefined {
  const { uid } = task.metadata;
  const place = placeKeyOf(task);
  return tasks.find(
    (other) =>
      placeKeyOf(other) === place &&
      other.metadata.uid !== uid &&
      other.metadata.deletionTimestamp === undefined,
  );
}

/** Whether it was told to leave; it may have been given up meanwhile (isLeaving). */
export function isMarked({ status }: Pick<Task, 'status'>): boolean {
  return isConditionTrue(status.conditions, leavingCondition);
}
