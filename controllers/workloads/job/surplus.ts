/**
 * Implements `spec.surplus`. The lowest desired indexes are the core replicas, and the others run with the surplus
 * PriorityClass. Priority is immutable, so a task that changes between the two groups is replaced. Pure functions.
 */
import { surplusLabel } from '../../../api/kinds/jobs/job-labels.ts';
import type { Job } from '../../../api/kinds/resources.ts';
import type { Action } from './plan.ts';
import type { TaskFacts } from './task-facts.ts';

/** Returns the surplus PriorityClass of each index beyond the core. `indexes` must be in ascending order. */
export function surplusClasses(
  { spec: { surplus } }: Job,
  indexes: ReadonlySet<number>,
): Map<number, string> {
  return new Map(
    surplus && [...indexes].slice(surplus.coreReplicas).map((index) => [index, surplus.priorityClassName]),
  );
}

/** Marks a task as outdated if its PriorityClass (core or surplus) does not match its index. */
export function checkedForSurplus(fact: TaskFacts, classes: ReadonlyMap<number, string>): TaskFacts {
  return fact.task.metadata.labels?.[surplusLabel] === classes.get(fact.index)
    ? fact
    : { ...fact, updated: false };
}

export function withSurplusClass(action: Action, classes: ReadonlyMap<number, string>): Action {
  if (action.type !== 'create') return action;
  const surplusClass = classes.get(action.index);
  return surplusClass === undefined ? action : { ...action, surplusClass };
}
