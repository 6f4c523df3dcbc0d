/**
 * Returns the key of the task's equivalence class. Tasks in one class get the same scheduling decision. Two
 * tasks are in the same class if all of these hold:
 * - They have the same scheduling requirements (`signature`).
 * - Tasks that are already on nodes select both with the same affinity terms.
 * - Their PersistentVolumeClaims are in the same state.
 *
 * The key is valid only for the current snapshot.
 */
import type { SchedulingTask } from './scheduling-task.ts';
import type { Snapshot } from './snapshot.ts';

export function classKeyOf({ signature, identity, claims }: SchedulingTask, snapshot: Snapshot): string {
  const terms = snapshot.termsSelecting(identity);
  const own = claims
    ? `${signature}\n${JSON.stringify(claims.map((key) => snapshot.claim(key)))}`
    : signature;
  return terms.length === 0 ? own : `${own}\n${terms.map(({ key }) => key).join('\n')}`;
}
