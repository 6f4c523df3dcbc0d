/** Builds the merge patch that updates a task's status on the API server. Has no side effects. */
import { isDeepStrictEqual } from 'node:util';
import type { TaskStatus } from '../../api/kinds/tasks/task.ts';

/** Status fields that the agent clears when they no longer apply. */
const removable = ['reason', 'message', 'pending', 'finishTime'] as const;

/** Returns the patch, or undefined if the status on the server is already up to date. */
export function statusPatch(known: TaskStatus, wanted: TaskStatus): Record<string, unknown> | undefined {
  const changed = Object.entries(wanted).filter(
    ([field, value]) => !isDeepStrictEqual(known[field as keyof TaskStatus], value),
  );
  const stale = removable.filter((field) => known[field] !== undefined && wanted[field] === undefined);
  if (changed.length === 0 && stale.length === 0) return undefined;
  return { ...Object.fromEntries(changed), ...Object.fromEntries(stale.map((field) => [field, null])) };
}
