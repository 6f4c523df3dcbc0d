/** Helpers that build the task deletion actions used by both service and batch jobs. */
import type { DeleteReason, DeleteTask } from './plan.ts';
import type { TaskFacts } from './task-facts.ts';

export function remove({ task }: TaskFacts, reason: DeleteReason): DeleteTask {
  return { type: 'delete', task, reason };
}

export function removeLost(facts: readonly TaskFacts[]): DeleteTask[] {
  return facts.filter((fact) => fact.own && fact.lost).map((fact) => remove(fact, 'Lost'));
}

/**
 * Returns delete actions for all of the job's tasks that have not terminated and are not already being
 * deleted.
 */
export function deleteActiveTasks(facts: readonly TaskFacts[], reason: DeleteReason): DeleteTask[] {
  return facts
    .filter(({ own, over, isTerminating }) => own && !over && !isTerminating)
    .map((fact) => remove(fact, reason));
}
