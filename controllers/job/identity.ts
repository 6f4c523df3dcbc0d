/**
 * Applies `spec.identity` to a job's plan: stable task names, and the order in which indexes start and stop.
 * Pure functions.
 *
 * Invariant: an index has one Task object at a time, and its name is never reused while the previous task may
 * still be running.
 */
import { desiredTaskCount, firstIndex } from '../../api/kinds/jobs/job-state.ts';
import type { Job } from '../../api/kinds/resources.ts';
import { remove } from './deletions.ts';
import type { Action, DeleteTask } from './plan.ts';
import type { TaskFacts } from './task-facts.ts';

/**
 * Filters the planned actions to those that can run now. Each omitted action has to wait for an existing
 * task. The next change to that task triggers another reconcile.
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
    // Keep a task whose node is lost (unreachable for too long), unless the job's runPolicy is AtMostOnce.
    // Deleting the task would not help, because a replacement cannot reuse its name until the deletion
    // completes. If the task is kept, it can resume when the node recovers.
    if (action.type === 'delete' && action.reason === 'Lost' && isWanted(job, action.task.spec.index))
      return isOnce ? [action] : [];
    if (action.type !== 'create') return [action];
    const before = facts.filter(({ index }) => index === action.index);
    const deletions = before.map((fact) => deletionFreeingName(fact, isOnce));
    return deletions.every((deletion) => deletion !== undefined) ? [...deletions, action] : [];
  });
}

/**
 * Returns a deletion that frees the task's name immediately, or undefined if the name cannot be freed yet.
 */
function deletionFreeingName(fact: TaskFacts, isOnce: boolean): DeleteTask | undefined {
  const { own, over, isTerminating, mayRun } = fact;
  if (own && over && !isTerminating) return remove(fact, 'Superseded');
  // The task's node is unreachable and its lease has expired, so the agent must have stopped the task by now.
  return own && !over && isOnce && !mayRun ? remove(fact, 'Fenced') : undefined;
}

function isWanted(job: Job, index = -1): boolean {
  return index >= firstIndex(job) && index < firstIndex(job) + desiredTaskCount(job);
}

/**
 * Filters the planned actions for a job whose `identity.order` is OneByOne. Of the unavailable indexes, only
 * the lowest may start. A scale-down removes one task at a time, highest index first. Each removal waits
 * until all desired indexes are available and the previously removed task has terminated.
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
