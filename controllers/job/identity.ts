/**
 * Applies a job's `spec.identity` to the planned task creations and deletions. That setting gives tasks
 * stable names, and controls the order in which task indexes start and stop. Pure functions.
 *
 * Invariant: each index has only one Task object at a time. A task's name is never reused while the previous
 * task with that name may still be running.
 */
import { desiredTaskCount, firstIndex } from '../../api/kinds/jobs/job-state.ts';
import type { Job } from '../../api/kinds/resources.ts';
import { remove } from './deletions.ts';
import type { Action, DeleteTask } from './plan.ts';
import type { TaskFacts } from './task-facts.ts';

/**
 * Returns the planned task creations and deletions that the job's `spec.identity` (stable task names and
 * start order) allows now. An action is omitted if it has to wait for an existing task. The next change to
 * that task triggers another reconcile.
 */
export function applyIdentityOrder(
  job: Job,
  actions: readonly Action[],
  facts: readonly TaskFacts[],
): Action[] {
  const { identity } = job.spec;
  if (!identity) return [...actions];
  const allowed = identity.order === 'OneByOne' ? oneByOne(job, actions, facts) : actions;
  const isOnce = job.spec.runPolicy === 'AtMostOnce';
  return allowed.flatMap((action): Action[] => {
    // Do not delete a task just because its node has been unreachable for too long, unless the job's
    // runPolicy is AtMostOnce. A replacement needs the same name, so it could not be created until the
    // deletion completes. A task that is kept can resume when the node recovers.
    if (action.type === 'delete' && action.reason === 'Lost' && isWanted(job, action.task.spec.index))
      return isOnce ? [action] : [];
    if (action.type !== 'create') return [action];
    const before = facts.filter(({ index }) => index === action.index);
    const deletions = before.map((fact) => deletionFreeingName(fact, isOnce));
    return deletions.every((deletion) => deletion !== undefined) ? [...deletions, action] : [];
  });
}

/**
 * Returns an action that deletes the task immediately, so that a new task can reuse its name. Returns
 * undefined if the name cannot be freed yet.
 */
function deletionFreeingName(fact: TaskFacts, isOnce: boolean): DeleteTask | undefined {
  const { own, over, isTerminating, mayRun } = fact;
  if (own && over && !isTerminating) return remove(fact, 'Superseded');
  // An AtMostOnce job must not replace a task that may still be running. This task cannot be running: its
  // node is unreachable and the node's lease has expired, so the agent must have stopped the task. It is
  // therefore safe to delete.
  return own && !over && isOnce && !mayRun ? remove(fact, 'Fenced') : undefined;
}

function isWanted(job: Job, index = -1): boolean {
  return index >= firstIndex(job) && index < firstIndex(job) + desiredTaskCount(job);
}

/**
 * Filters the planned actions for a job whose `identity.order` is OneByOne. Among the task indexes that have
 * no available task, only the lowest index may start a task. A scale-down removes one task at a time, highest
 * index first. Each removal waits until every desired index has an available task, and the previously removed
 * task has terminated.
 */
function oneByOne(job: Job, actions: readonly Action[], facts: readonly TaskFacts[]): Action[] {
  const available = new Set(facts.filter((fact) => fact.available).map(({ index }) => index));
  let missing = firstIndex(job);
  while (available.has(missing)) missing++;
  const isWhole = !isWanted(job, missing);
  const isEnding = facts.some(
    ({ own, isTerminating, index }) => own && isTerminating && !isWanted(job, index),
  );
  let mayEnd = isWhole && !isEnding;
  return actions.filter((action) => {
    if (action.type === 'create') return action.index <= missing;
    if (action.type !== 'delete' || action.reason !== 'ScaledDown') return true;
    const isNext = mayEnd;
    mayEnd = false;
    return isNext;
  });
}
