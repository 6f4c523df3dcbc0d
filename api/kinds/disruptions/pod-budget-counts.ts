/**
 * Computes the status counts of a PodDisruptionBudget with policy/v1 semantics. The API server uses the
 * counts to enforce the budget, and the disruption controller writes them to its status. Pure functions.
 */

import { resolveCount } from '../../../lib/percent.ts';
import { matchesLabels, requirementsOf } from '../../meta/label-selector.ts';
import type { Job } from '../jobs/job.ts';
import { desiredConcurrency } from '../jobs/job-state.ts';
import type { Task } from '../tasks/task.ts';
import { isServing, isTerminal } from '../tasks/task-phase.ts';
import type { PodDisruptionBudget } from './pod-disruption-budget.ts';
import { tasksWithReadyReplacement } from './surge-replacement.ts';

export interface PodBudgetCounts {
  currentHealthy: number;
  desiredHealthy: number;
  expectedPods: number;
  disruptionsAllowed: number;
}

/** The controller, such as a job, that recreates a task when it is removed. */
export interface TaskController {
  /** A key that identifies the task's owner, such as its job. The key is unique within the namespace. */
  key: string;
  /** The desired number of tasks of the workload, such as the replica count of a Deployment. */
  wanted: number;
}

/** Returns whether the budget selects tasks with these labels. A budget without a selector selects none. */
export function coversLabels(
  { spec: { selector } }: PodDisruptionBudget,
  labels: Readonly<Record<string, string>> | undefined,
): boolean {
  return selector !== undefined && matchesLabels(requirementsOf(selector), labels);
}

/**
 * Computes the status counts of a PodDisruptionBudget. `tasks` are the tasks that the budget selects. A
 * budget with `maxUnavailable` or a percentage also needs the desired replica count of each task's
 * controller. Returns undefined if one of those replica counts is unavailable.
 */
export function podBudgetCounts(
  { spec: { minAvailable, maxUnavailable } }: PodDisruptionBudget,
  tasks: readonly Task[],
  findController: (task: Task) => TaskController | undefined,
): PodBudgetCounts | undefined {
  const relieved = tasksWithReadyReplacement(tasks, isServing);
  const living = tasks.filter((task) => !isTerminal(task.status.phase) && !relieved.has(task));
  const currentHealthy = living.filter(isServing).length;
  const expectedPods = typeof minAvailable === 'number' ? living.length : expectedOf(living, findController);
  if (expectedPods === undefined) return undefined;
  const desiredHealthy = Math.max(
    0,
    minAvailable === undefined
      ? expectedPods - resolveCount(maxUnavailable ?? 0, expectedPods, 'up')
      : resolveCount(minAvailable, expectedPods, 'up'),
  );
  const disruptionsAllowed = expectedPods > 0 ? Math.max(0, currentHealthy - desiredHealthy) : 0;
  return { currentHealthy, desiredHealthy, expectedPods, disruptionsAllowed };
}

function expectedOf(
  tasks: readonly Task[],
  findController: (task: Task) => TaskController | undefined,
): number | undefined {
  const wanted = new Map<string, number>();
  for (const task of tasks) {
    const taskController = findController(task);
    if (!taskController) return undefined;
    wanted.set(taskController.key, taskController.wanted);
  }
  return [...wanted.values()].reduce((sum, count) => sum + count, 0);
}

export function jobAsTaskController(job: Job | undefined): TaskController | undefined {
  return job && { key: `job/${job.metadata.name}`, wanted: desiredConcurrency(job) };
}
