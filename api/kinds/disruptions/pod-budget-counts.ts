/**
 * How a PodDisruptionBudget stands, as policy/v1 counts: for the API server, which keeps it, and the controller,
 * which shows it. Pure; loads no schema.
 */

import { resolveCount } from '../../../lib/percent.ts';
import { matchesLabels, requirementsOf } from '../../meta/label-selector.ts';
import type { Job } from '../jobs/job.ts';
import { wantedAtOnce } from '../jobs/job-state.ts';
import type { Task } from '../tasks/task.ts';
import { isServing, isTerminal } from '../tasks/task-phase.ts';
import type { PodDisruptionBudget } from './pod-disruption-budget.ts';
import { relievedTasks } from './stand-in.ts';

export interface PodBudgetCounts {
  currentHealthy: number;
  desiredHealthy: number;
  expectedPods: number;
  disruptionsAllowed: number;
}

/** Who makes tasks anew. */
export interface Keeper {
  /** Of its own among all keepers of the namespace. */
  key: string;
  /** How many tasks it wants there to be. */
  wanted: number;
}

/** Whether the budget covers tasks of these labels; without a selector it covers none. */
export function coversLabels(
  { spec: { selector } }: PodDisruptionBudget,
  labels: Readonly<Record<string, string>> | undefined,
): boolean {
  return selector !== undefined && matchesLabels(requirementsOf(selector), labels);
}

/**
 * `tasks` are those the budget covers. Undefined when it counts from how many there should be (all but a plain
 * minAvailable do), and there are tasks of which nobody says that.
 */
export function podBudgetCounts(
  { spec: { minAvailable, maxUnavailable } }: PodDisruptionBudget,
  tasks: readonly Task[],
  keeperOf: (task: Task) => Keeper | undefined,
): PodBudgetCounts | undefined {
  const relieved = relievedTasks(tasks, isServing);
  const living = tasks.filter((task) => !isTerminal(task.status.phase) && !relieved.has(task));
  const currentHealthy = living.filter(isServing).length;
  const expectedPods = typeof minAvailable === 'number' ? living.length : expectedOf(living, keeperOf);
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
  keeperOf: (task: Task) => Keeper | undefined,
): number | undefined {
  const wanted = new Map<string, number>();
  for (const task of tasks) {
    const keeper = keeperOf(task);
    if (!keeper) return undefined;
    wanted.set(keeper.key, keeper.wanted);
  }
  return [...wanted.values()].reduce((sum, count) => sum + count, 0);
}

export function keptByJob(job: Job | undefined): Keeper | undefined {
  return job && { key: `job/${job.metadata.name}`, wanted: wantedAtOnce(job) };
}
