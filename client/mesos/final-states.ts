/** The terminal states of Mesos tasks. */
import type { TaskState } from './messages.ts';

/**
 * The terminal task states. TASK_LOST is included too, because frameworks respond to it by launching a new
 * task in place of the lost one.
 */
const finalStates: ReadonlySet<TaskState> = new Set([
  'TASK_FINISHED',
  'TASK_FAILED',
  'TASK_KILLED',
  'TASK_ERROR',
  'TASK_LOST',
  'TASK_DROPPED',
  'TASK_GONE',
  'TASK_GONE_BY_OPERATOR',
]);

export function isFinal(state: TaskState): boolean {
  return finalStates.has(state);
}
