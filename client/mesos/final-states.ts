/** The terminal states of Mesos tasks. */
import type { TaskState } from './messages.ts';

/** The terminal states, plus TASK_LOST, after which frameworks launch a replacement. */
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
