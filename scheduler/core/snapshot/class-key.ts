/**
 * Returns the key of the task's equivalence class. Tasks in one class get the same scheduling decision: they
 * have the same signature, match the same affinity terms of placed tasks, and have claims in the same state.
 * The key is only valid for the current snapshot.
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
