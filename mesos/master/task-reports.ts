/**
 * Pure functions that build Mesos task statuses. This includes statuses for tasks that were never created or
 * could not be bound to a node, because no agent reports on those tasks.
 */
import { createHash } from 'node:crypto';
import type { Task } from '../../api/kinds/resources.ts';
import { isFinal } from '../../client/mesos/final-states.ts';
import type { TaskInfo, TaskState, TaskStatus } from '../../client/mesos/messages.ts';
import { originOf } from '../tasks/origin.ts';
import { lastStatusesOf, statusesOf } from '../tasks/task-statuses.ts';

/** The `status.reason` of a task that the Mesos master could not bind to a node. */
export const droppedReason = 'Dropped';

export function hasEnded({ state }: TaskStatus): boolean {
  return isFinal(state);
}

/** Returns the Mesos statuses for a task's current state. */
export function reportsOf(task: Task): TaskStatus[] {
  return isDropped(task) ? droppedReports(task) : statusesOf(task);
}

/** Returns the final Mesos statuses of a deleted task. `isNodeGone` is whether its Node was deleted too. */
export function lastReportsOf(task: Task, isNodeGone: boolean): TaskStatus[] {
  return isDropped(task) ? droppedReports(task) : lastStatusesOf(task, { isNodeGone });
}

/**
 * Builds a status update for a Mesos task that has no Task object. The update names the master as its source.
 * It is sent only once, and the framework does not acknowledge it.
 */
export function masterStatus(
  { task_id, agent_id }: Pick<TaskInfo, 'task_id'> & Partial<Pick<TaskInfo, 'agent_id'>>,
  { state, reason, message, nowMs }: { state: TaskState; reason: string; message: string; nowMs: number },
): TaskStatus {
  return {
    task_id,
    state,
    source: 'SOURCE_MASTER',
    reason,
    message,
    timestamp: nowMs / 1000,
    ...(agent_id ? { agent_id } : {}),
  };
}

function isDropped({ spec, status }: Task): boolean {
  return status.reason === droppedReason && spec.nodeName === undefined;
}

/**
 * Handles a Task object that was dropped because it could not be bound to its node. One Task object can hold
 * several Mesos tasks, and this function returns a status for each. The state is TASK_DROPPED, or TASK_LOST
 * if the framework is not PARTITION_AWARE.
 */
function droppedReports(task: Task): TaskStatus[] {
  const { agent = '', capabilities = [], tasks = [] } = originOf(task) ?? {};
  const state = capabilities.includes('PARTITION_AWARE') ? 'TASK_DROPPED' : 'TASK_LOST';
  return tasks.map(({ id }) => ({
    task_id: { value: id },
    state,
    source: 'SOURCE_MASTER',
    reason: 'REASON_INVALID_OFFERS',
    message:
      task.status.message ?? 'the task was not launched, because other tasks took the offered resources',
    agent_id: { value: agent },
    executor_id: { value: id },
    uuid: uuidOf(`${task.metadata.uid} ${id} ${state}`),
  }));
}

/**
 * Derives a deterministic UUID from a string, so that every master generates the same UUID for the same task
 * status update.
 */
function uuidOf(words: string): string {
  return createHash('sha256').update(words).digest().subarray(0, 16).toString('base64');
}
