/**
 * Computes the status of a PodDisruptionBudget from the tasks that it selects and their jobs. Pure functions.
 */
import { jobAsTaskController, podBudgetCounts } from '../../../api/kinds/disruptions/pod-budget-counts.ts';
import type { Job, PodDisruptionBudget, Task } from '../../../api/kinds/resources.ts';
import { type Condition, withCondition } from '../../../api/meta/conditions.ts';

type Status = PodDisruptionBudget['status'];

/** Returns the budget's status. `tasks` are the tasks that match the budget's selector. */
export function decideStatus(
  budget: PodDisruptionBudget,
  { tasks, jobOf, nowMs }: { tasks: readonly Task[]; jobOf: (task: Task) => Job | undefined; nowMs: number },
): Status {
  const { status, metadata } = budget;
  const counts = podBudgetCounts(budget, tasks, (task) => jobAsTaskController(jobOf(task)));
  const { generation } = metadata;
  return {
    ...status,
    ...(counts ?? { disruptionsAllowed: 0 }),
    ...(generation === undefined ? {} : { observedGeneration: generation }),
    conditions: withCondition(status.conditions, conditionOf(counts, generation), nowMs),
  };
}

function conditionOf(
  counts: { disruptionsAllowed: number } | undefined,
  observedGeneration: number | undefined,
): Omit<Condition, 'lastTransitionTime'> {
  const type = 'DisruptionAllowed';
  const observed = observedGeneration === undefined ? {} : { observedGeneration };
  if (!counts) {
    const message =
      'cannot compute the expected number of tasks: some selected tasks do not belong to a job that specifies a replica count';
    return { type, status: 'False', reason: 'SyncFailed', message, ...observed };
  }
  const isAllowed = counts.disruptionsAllowed > 0;
  const reason = isAllowed ? 'SufficientPods' : 'InsufficientPods';
  return { type, status: isAllowed ? 'True' : 'False', reason, message: '', ...observed };
}
