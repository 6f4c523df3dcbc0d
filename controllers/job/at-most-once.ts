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
 * Drops the create action for an index if an earlier task at that index may still be running. Gives each
 * remaining create action an attempt number above the highest used so far.
 *
 * A task on a lost (long unreachable) node counts as running until it is marked for deletion. The node's
 * agent may reconnect during that deletion. Then either the agent sees the deletion, or the agent updates the
 * task's status first and the deletion fails with a conflict.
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
