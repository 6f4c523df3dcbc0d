/** The rules about tasks that `gantry drain` and node maintenance share. Pure functions. */
import { controllerOf } from '../../meta/object-meta.ts';
import { isDataTask } from '../storage/volume-names.ts';
import type { Task } from '../tasks/task.ts';
import { isServing, isTerminal, whyNotRunning } from '../tasks/task-phase.ts';
import { findReplacement } from './surge-replacement.ts';

/** Reports whether no controller would recreate the task, so that only a forced drain evicts it. */
export function needsForce(task: Task): boolean {
  return !isDataTask(task) && controllerOf(task) === undefined;
}

/**
 * Describes why the replacement of `task`, which is among `tasks`, is not serving. Returns undefined if it is
 * serving or does not exist yet.
 */
export function replacementProblem(task: Task, tasks: readonly Task[]): string | undefined {
  const replacement = findReplacement(task, tasks);
  if (!replacement || isServing(replacement)) return undefined;
  const why = whyNotRunning(replacement.status);
  const state = isTerminal(replacement.status.phase) ? 'has failed' : 'is not ready';
  return `its replacement ${replacement.metadata.name} ${state}${why === undefined ? '' : `: ${why}`}`;
}
