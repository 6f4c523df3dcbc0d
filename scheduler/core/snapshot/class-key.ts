/**
 * Returns a cache key that lets equivalent tasks share scheduling results. Two tasks get the same key if all
 * of the following are true:
 * - They have the same scheduling requirements.
 * - They match the same affinity and anti-affinity terms of the tasks that are already on nodes.
 * - Their PersistentVolumeClaims are in the same state.
 *
 * The last two points depend on the cluster, so a task's key can change when the cluster changes.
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
