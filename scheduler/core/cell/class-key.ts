/**
 * Tasks of one class are decided alike: of one signature, concerned by the same terms of the tasks on nodes, and
 * their claims being where they are. Holds for the moment.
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
