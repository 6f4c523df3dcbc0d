/**
 * Compares the tasks bound to the node with the agent's local records, and returns the actions to take. Pure
 * functions.
 */
import type { Task } from '../api/kinds/resources.ts';
import { isTerminal } from '../api/kinds/tasks/task-phase.ts';
import type { TaskRecord } from './task/task-record.ts';

export type Action =
  | { do: 'run'; task: Task }
  /** The Task object changed. The agent must continue running the task with the new version of the object. */
  | { do: 'update'; task: Task }
  | { do: 'stop'; uid: string; graceSeconds: number }
  /**
   * The task has been fully cleaned up on the node, so the API server can finish deleting the Task object.
   */
  | { do: 'confirm'; task: Task }
  | { do: 'forget'; uid: string };

/**
 * The grace period for stopping a task whose Task object no longer exists in the API server. It is short,
 * because a new task may already be running on another node in place of this one.
 */
const vanishedGraceSeconds = 5;

/** The fields of the agent's on-disk task record that `decideNode` needs. */
type LocalTask = Pick<TaskRecord, 'uid' | 'task' | 'cleaned'>;

export function decideNode(desired: readonly Task[], held: readonly LocalTask[]): Action[] {
  const records = new Map(held.map((record) => [record.uid, record]));
  const wanted = new Set(desired.map(({ metadata }) => metadata.uid));
  return [
    ...desired.flatMap((task) => decideDesired(task, records.get(task.metadata.uid ?? ''))),
    ...held.filter(({ uid }) => !wanted.has(uid)).map(decideVanished),
  ];
}

function decideDesired(task: Task, record: LocalTask | undefined): Action[] {
  const { deletionTimestamp, deletionGracePeriodSeconds } = task.metadata;
  const isOver = isTerminal(task.status.phase);
  if (!record) {
    if (deletionTimestamp) return [{ do: 'confirm', task }];
    // Do not run a task that has finished. Do not run a placeholder task either: it holds capacity for a
    // Reservation and has no containers to start.
    return isOver || task.spec.reservation !== undefined ? [] : [{ do: 'run', task }];
  }
  const actions: Action[] = record.task === task ? [] : [{ do: 'update', task }];
  if (deletionTimestamp && record.cleaned) actions.push({ do: 'confirm', task });
  else if ((deletionTimestamp || isOver) && !record.cleaned)
    actions.push({
      do: 'stop',
      uid: record.uid,
      graceSeconds: deletionGracePeriodSeconds ?? task.spec.terminationGracePeriodSeconds,
    });
  return actions;
}

function decideVanished({ uid, cleaned, task }: LocalTask): Action {
  if (cleaned) return { do: 'forget', uid };
  const { terminationGracePeriodSeconds } = task.spec;
  return { do: 'stop', uid, graceSeconds: Math.min(vanishedGraceSeconds, terminationGracePeriodSeconds) };
}
