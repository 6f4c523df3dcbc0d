/** What a scheduler is told of its tasks beside what their agents say: of those that were dropped, or never were. Pure. */
import { createHash } from 'node:crypto';
import type { Task } from '../../api/kinds/resources.ts';
import { isFinal } from '../../client/mesos/final-states.ts';
import type { TaskInfo, TaskState, TaskStatus } from '../../client/mesos/messages.ts';
import { originOf } from '../tasks/origin.ts';
import { lastStatusesOf, statusesOf } from '../tasks/task-statuses.ts';

/** `status.reason` of a task that the master could not bind. */
export const droppedReason = 'Dropped';

export function hasEnded({ state }: TaskStatus): boolean {
  return isFinal(state);
}

/** Of a task as it is now. */
export function reportsOf(task: Task): TaskStatus[] {
  return isDropped(task) ? droppedReports(task) : statusesOf(task);
}

/** Of a task whose object is gone; `isNodeGone`: with that of its node. */
export function lastReportsOf(task: Task, isNodeGone: boolean): TaskStatus[] {
  return isDropped(task) ? droppedReports(task) : lastStatusesOf(task, { isNodeGone });
}

/** Of a task that never was: told once, by the master itself. */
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

/** Who does not know of partitions is told TASK_LOST. */
function droppedReports(task: Task): TaskStatus[] {
  const { agent = '', capabilities = [], tasks = [] } = originOf(task) ?? {};
  const state = capabilities.includes('PARTITION_AWARE') ? 'TASK_DROPPED' : 'TASK_LOST';
  return tasks.map(({ id }) => ({
    task_id: { value: id },
    state,
    source: 'SOURCE_MASTER',
    reason: 'REASON_INVALID_OFFERS',
    message: task.status.message ?? 'the room was taken by others',
    agent_id: { value: agent },
    executor_id: { value: id },
    uuid: uuidOf(`${task.metadata.uid} ${id} ${state}`),
  }));
}

/** Follows from the words, so that every master gives the same one. */
function uuidOf(words: string): string {
  return createHash('sha256').update(words).digest().subarray(0, 16).toString('base64');
}
