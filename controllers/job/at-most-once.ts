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
 * Drops the create action for a task index if an earlier task at that index may still be running. Gives each
 * remaining create action an attempt number above the highest used so far.
 *
 * A node is lost when it has been unreachable for a long time. A task on a lost node counts as running until
 * the task is marked for deletion. The node's agent may reconnect while the controller is deleting the task.
 * This race has two possible outcomes. If the deletion comes first, the agent sees it. If the agent updates
 * the task's status first, the deletion fails with a conflict.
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
