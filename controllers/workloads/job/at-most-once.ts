/**
 * Applies runPolicy AtMostOnce to a job's planned actions. Pure functions.
 *
 * Invariants: a new attempt is never created while another task with the same index may be running. Attempt
 * numbers are fencing tokens, so they only increase, even after the old tasks are deleted. The highest
 * attempt number is written to the job's status in the same transaction that creates the task (see act.ts).
 */
import type { Job } from '../../../api/kinds/resources.ts';
import type { Action } from './plan.ts';
import type { TaskFacts } from './task-facts.ts';

/**
 * Prevents two copies of a task from running at once, for a job with runPolicy AtMostOnce. Drops each planned
 * task creation while an earlier task with the same index may still be running. Each remaining creation gets
 * a higher attempt number (`spec.attempt`, used as a fencing token) than any earlier task of the job.
 *
 * A task on a long-unreachable node counts as running until it is marked for deletion. This is safe even if
 * the node's agent reconnects at that moment:
 * - If the deletion is stored first, the agent sees it and does not start the task.
 * - If the agent updates the task's status first, the deletion fails with a conflict, so no replacement is
 *   created.
 */
export function enforceAtMostOnce(
  job: Job,
  actions: readonly Action[],
  facts: readonly TaskFacts[],
): Action[] {
  // plan-distributed.ts already enforces this policy, and gives all members the same attempt number.
  if (job.spec.runPolicy !== 'AtMostOnce' || job.spec.distributed) return [...actions];
  const taken = new Set(facts.filter(({ mayRun }) => mayRun).map(({ index }) => index));
  const lowest = (job.status.highestAttempt ?? -1) + 1;
  return actions.flatMap((action) => {
    if (action.type !== 'create') return action;
    return taken.has(action.index) ? [] : { ...action, attempt: Math.max(lowest, action.attempt) };
  });
}
