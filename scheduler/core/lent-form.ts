/**
 * A task as it would be on lent room: the same, but that its cpu and memory come from what others reserve and do not
 * use. To the core these are resources like others, so that all filters, scores and caches hold for both forms.
 */
import { asLent, lentNames, mayBorrow } from '../../api/kinds/scheduling/reclaimed-resources.ts';
import type { SchedulingTask } from './cell/scheduling-task.ts';
import type { Snapshot } from './cell/snapshot.ts';

/** Undefined when it may not go there, asks for nothing that can be lent, or no node has any. A gang never goes, nor does who has a reservation. */
export function lentForm(task: SchedulingTask, snapshot: Snapshot): SchedulingTask | undefined {
  const { requests, gang, reservation, signature } = task;
  const { cpu = 0, memory = 0 } = requests;
  const isLent =
    (cpu > 0 && snapshot.resource(lentNames.cpu) !== undefined) ||
    (memory > 0 && snapshot.resource(lentNames.memory) !== undefined);
  if (!isLent || gang || reservation !== undefined || !mayBorrow(task)) return undefined;
  return { ...task, requests: asLent(requests), signature: `${signature}\nlent` };
}
