/**
 * Applies runPolicy AtMostOnce to a job's planned actions. Pure functions.
 *
 * Invariants: a new attempt is never created while another task with the same index may be running. Attempt
 * numbers are fencing tokens, so they only increase, even after the old tasks are deleted. The highest
 * attempt number is written to the job's status in the same transaction that creates the task (see act.ts).
 */
import type { Job } from '../../api/kinds/resources.ts';
import type { Action } from './plan.ts';
import type { TaskFacts } from './task-facts.ts';

/**
 * Filters a job's planned actions, so that no task is created while an earlier task with the same index may
 * still be running. Each task that is created gets an attempt number above the highest used so far.
 *
 * A task on a lost (long unreachable) node counts as running until it is marked for deletion. This is safe
 * even if the node's agent reconnects during the deletion:
 * - If the deletion is stored first, the agent sees it.
 * - If the agent's status update is stored first, the deletion fails with a conflict.
 */
export function enforceAtMostOnce(
  job: Job,
  actions: readonly Action[],
  facts: readonly TaskFacts[],
): Action[] {
  if (job.spec.runPolicy !== 'AtMostOnce') return [...actions];
  const taken = new Set(facts.filter(({ mayRun }) => mayRun).map(({ index }) => index));
  const lowest = (job.status.highestAttempt ?? -1) + 1;
  return actions.flatMap((action) => {
    if (action.type !== 'create') return action;
    return taken.has(action.index) ? [] : { ...action, attempt: Math.max(lowest, action.attempt) };
  });
}
