/**
 * Reports a Mesos executor's status updates to the API server one at a time, so that watchers see every
 * update.
 */
import { Task } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import type { Client } from '../../client/client.ts';
import type { Addresses } from '../network/ip-family.ts';
import { statusPatch } from '../task/status-patch.ts';
import { delegatedStatus } from './delegated-status.ts';
import { type DelegatedTask, isEnded } from './delegated-task.ts';
import type { Executors } from './executors.ts';

/** The inputs for reporting a task's status: the API client, the current time and the node's addresses. */
export interface Report extends Addresses {
  client: Pick<Client, 'patch'>;
  nowMs: number;
}

/**
 * Writes the status updates that a Mesos executor has sent for a task to the API server, oldest first. The
 * result tells the caller whether to finish deleting the Task object. It is true if the task is marked for
 * deletion and no longer runs in the executor.
 */
export async function reportDelegated(
  executors: Pick<Executors, 'get' | 'markReported'>,
  task: Task,
  report: Report,
): Promise<boolean> {
  const delegated = executors.get(task.metadata.uid ?? '');
  if (delegated) {
    let known = await patchStatus(delegated, task, report);
    while (delegated.said.length > 1) {
      executors.markReported(delegated);
      known = await patchStatus(delegated, known, report);
    }
  }
  return task.metadata.deletionTimestamp !== undefined && (!delegated || isEnded(delegated));
}

/**
 * Writes the oldest queued status update of an executor's task to the API server, and returns the updated
 * Task.
 */
async function patchStatus(
  delegated: DelegatedTask,
  known: Task,
  { client, ...facts }: Report,
): Promise<Task> {
  const changes = statusPatch(known.status, delegatedStatus(delegated, known.status, facts));
  if (!changes || isTerminal(known.status.phase)) return known;
  const { namespace = '', name } = known.metadata;
  const patch = { type: 'merge' as const, body: { status: changes } };
  return client.patch(Task, { namespace, name }, patch, { subresource: 'status' });
}
