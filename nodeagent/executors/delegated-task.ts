/**
 * The state of a task that the agent hands to a Mesos executor instead of starting containers for it. Every
 * change is saved to disk before the executor or the API server is notified.
 */

import type { Task } from '../../api/kinds/resources.ts';
import { isFinal } from '../../client/mesos/final-states.ts';
import type { TaskInfo, TaskStatus } from '../../client/mesos/messages.ts';
import { tryParseJson } from '../../lib/json.ts';

export interface DelegatedTask {
  uid: string;
  /** The most recently observed Task object. */
  task: Task;
  /** The Mesos task ID that the framework assigned. */
  taskId: string;
  sinceMs: number;
  /**
   * The uid of the executor that the task was sent to. Once this field is set, the agent must assume that the
   * executor may have received the task.
   */
  handedTo?: string;
  /**
   * The queue of status updates to report to the API server, oldest first. Empty until the first update
   * arrives.
   */
  said: TaskStatus[];
  /** The UUIDs of recent status updates, used to ignore duplicates that the executor resends. */
  uuids: string[];
  /** The task's termination grace period in seconds. Unset until the task has to be terminated. */
  stopWithin?: number;
  /**
   * The grace period, in seconds, that the agent sent to the Mesos executor in the last KILL event for this
   * task.
   */
  killedWithin?: number;
}

/**
 * How many of the most recent status update UUIDs the agent remembers per task, to detect duplicate updates.
 */
const rememberedUuids = 50;

export function newDelegatedTask(task: Task, nowMs: number): DelegatedTask {
  const { metadata } = task;
  const taskId = taskInfoOf(task).task_id?.value ?? metadata.name;
  return { uid: metadata.uid ?? '', task, taskId, sinceMs: nowMs, said: [], uuids: [] };
}

/**
 * Returns the task's Mesos TaskInfo. If the TaskInfo cannot be parsed, returns an empty object and leaves it
 * to the executor to report the error.
 */
export function taskInfoOf({ spec }: Task): Partial<TaskInfo> {
  return parsed<TaskInfo>(spec.executor?.info);
}

export function parsed<T>(text: string | undefined): Partial<T> {
  return tryParseJson<Partial<T>>(text) ?? {};
}

export function isEnded({ said }: Pick<DelegatedTask, 'said'>): boolean {
  const last = said.at(-1);
  return last !== undefined && isFinal(last.state);
}

/** Queues a status update. Ignores duplicates and updates that arrive after a terminal status. */
export function queueStatusUpdate(
  delegated: Pick<DelegatedTask, 'said' | 'uuids'>,
  status: TaskStatus,
): void {
  const { uuid } = status;
  if (isEnded(delegated) || (uuid !== undefined && delegated.uuids.includes(uuid))) return;
  delegated.said.push(status);
  if (uuid !== undefined) delegated.uuids = [...delegated.uuids, uuid].slice(-rememberedUuids);
}
