/** Builds the merge patch that updates a task's status on the API server. Has no side effects. */
import { isDeepStrictEqual } from 'node:util';
import type { TaskStatus } from '../../api/kinds/tasks/task.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';

/** Status fields that the agent clears when they no longer apply. */
const removable = ['reason', 'message', 'pending', 'finishTime', 'listeningPorts'] as const;

/**
 * Returns the patch that changes a task's status from `known` to `wanted`. Returns undefined if the status on
 * the API server is already up to date.
 */
export function statusPatch(known: TaskStatus, wanted: TaskStatus): Record<string, unknown> | undefined {
  // Keep the existing status message of a finished task. After an upgrade, the agent may describe the same
  // outcome in different words, and that alone must not change the status.
  const keepsMessage =
    isTerminal(known.phase) && known.reason === wanted.reason && known.message !== undefined;
  const changed = Object.entries(wanted).filter(
    ([field, value]) =>
      !(field === 'message' && keepsMessage) && !isDeepStrictEqual(known[field as keyof TaskStatus], value),
  );
  const stale = removable.filter((field) => known[field] !== undefined && wanted[field] === undefined);
  if (changed.length === 0 && stale.length === 0) return undefined;
  return { ...Object.fromEntries(changed), ...Object.fromEntries(stale.map((field) => [field, null])) };
}
