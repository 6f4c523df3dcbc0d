/**
 * When a task is evicted with surge, a new task starts on another node before the old one stops. This module
 * explains why that new task is not ready.
 */
import { findReplacement } from '../../api/kinds/disruptions/surge-replacement.ts';
import { Task } from '../../api/kinds/resources.ts';
import { isServing, isTerminal, whyNotRunning } from '../../api/kinds/tasks/task-phase.ts';
import type { Client } from '../../client/client.ts';

/**
 * Describes why the new task that replaces `task` is not serving, for example because it has failed. Returns
 * undefined if the new task is serving or does not exist yet.
 */
export async function replacementProblem(client: Client, task: Task): Promise<string | undefined> {
  const { namespace = '' } = task.metadata;
  const { items } = await client.list(Task, { namespace, fieldSelector: `spec.job=${task.spec.job}` });
  const standIn = findReplacement(task, items);
  if (!standIn || isServing(standIn)) return undefined;
  const why = whyNotRunning(standIn.status);
  const state = isTerminal(standIn.status.phase) ? 'has failed' : 'is not ready';
  return `its replacement ${standIn.metadata.name} ${state}${why === undefined ? '' : `: ${why}`}`;
}
