/**
 * A task that an executor runs: the agent starts none of its containers, and hands it to that program. What is known of
 * it here is on disk before anybody else hears of it.
 */

import type { Task } from '../../api/kinds/resources.ts';
import { isFinal } from '../../client/mesos/final-states.ts';
import type { TaskInfo, TaskStatus } from '../../client/mesos/messages.ts';

export interface HandedTask {
  uid: string;
  /** The object as last seen. */
  task: Task;
  /** As its framework calls it. */
  taskId: string;
  sinceMs: number;
  /** Uid of its executor's task. From then on the executor may know of it. */
  handedTo?: string;
  /** What the API server is told next, then what was said after that. Nothing was said yet: empty. */
  said: TaskStatus[];
  /** Updates that came lately: their executor may send them again. */
  uuids: string[];
  /** It is to end, within so many seconds. */
  stopWithin?: number;
  /** The executor was told so, with that time. */
  killedWithin?: number;
}

/** What others have to know of its executor's. */
const rememberedUuids = 50;

export function newHandedTask(task: Task, nowMs: number): HandedTask {
  const { metadata } = task;
  const taskId = taskInfoOf(task).task_id?.value ?? metadata.name;
  return { uid: metadata.uid ?? '', task, taskId, sinceMs: nowMs, said: [], uuids: [] };
}

/** Empty where it cannot be read: then the executor will say so. */
export function taskInfoOf({ spec }: Task): Partial<TaskInfo> {
  return parsed<TaskInfo>(spec.executor?.info);
}

export function parsed<T>(text: string | undefined): Partial<T> {
  try {
    return JSON.parse(text ?? '{}') ?? {};
  } catch {
    return {};
  }
}

export function isEnded({ said }: Pick<HandedTask, 'said'>): boolean {
  const last = said.at(-1);
  return last !== undefined && isFinal(last.state);
}

/** Takes down what was said of it; what was said before, or after its end, changes nothing. */
export function say(handed: Pick<HandedTask, 'said' | 'uuids'>, status: TaskStatus): void {
  const { uuid } = status;
  if (isEnded(handed) || (uuid !== undefined && handed.uuids.includes(uuid))) return;
  handed.said.push(status);
  if (uuid !== undefined) handed.uuids = [...handed.uuids, uuid].slice(-rememberedUuids);
}
