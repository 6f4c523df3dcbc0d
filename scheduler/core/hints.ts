/** Does an event give a refused task hope? Asks the filters that refused it (kube-scheduler's QueueingHint). */
import { victimLimit } from '../../api/kinds/scheduling/priority-bands.ts';
import type { SchedulingTask } from './cell/scheduling-task.ts';
import type { Snapshot } from './cell/snapshot.ts';
import type { ClusterEvent } from './plugin.ts';
import { clearable, type VictimCell } from './preemption.ts';
import type { Profile } from './profile.ts';

interface Question {
  event: ClusterEvent;
  task: SchedulingTask;
  /** Names of the filters that refused nodes; none when there was no node to refuse. */
  refusedBy: ReadonlySet<string>;
}

export function givesHope(
  { filters }: Profile,
  snapshot: Snapshot,
  { event, task, refusedBy }: Question,
): boolean {
  if (event.type === 'ClaimChanged')
    return task.claims?.some((key) => event.claim === undefined || key === event.claim) ?? false;
  if (refusedBy.size === 0) return event.type === 'NodeAdded';
  const isElsewhere = event.type === 'TaskPlaced' || event.type === 'NodeRemoved';
  return filters.some(
    ({ name, hint, readsOtherNodes = false }) =>
      refusedBy.has(name) && (readsOtherNodes || !isElsewhere) && (!hint || hint(event, task, snapshot)),
  );
}

/** Could the task have room on that node if lesser ones left it, which it could not before? Judged by resources alone. */
export function givesVictims(
  { filters }: Profile,
  cell: Pick<VictimCell, 'snapshot' | 'residents'>,
  { event, task: { priority, requests }, refusedBy }: Question,
): boolean {
  if (event.type === 'ClaimChanged' || event.type === 'TaskPlaced' || event.type === 'NodeRemoved')
    return false;
  const limit = victimLimit(priority);
  // Who could be displaced was never in the way.
  if (event.type === 'TaskReleased' && event.priority !== undefined && event.priority < limit) return false;
  if (!filters.some(({ name, cleared }) => cleared && refusedBy.has(name))) return false;
  const { slot } = event;
  for (const resource in requests)
    if (clearable(cell, { resource, slot, limit }) < requests[resource]!) return false;
  return true;
}
