/**
 * Decides whether a cluster event could make an unschedulable task schedulable, by consulting the filters
 * that rejected it (kube-scheduler's QueueingHint).
 */
import { victimLimit } from '../../api/kinds/scheduling/priority-bands.ts';
import type { ClusterEvent } from './plugin.ts';
import { clearable, type PreemptionState } from './preemption.ts';
import type { Profile } from './profile.ts';
import type { SchedulingTask } from './snapshot/scheduling-task.ts';
import type { Snapshot } from './snapshot/snapshot.ts';

interface HintQuery {
  event: ClusterEvent;
  task: SchedulingTask;
  /** The names of the filters that rejected nodes for the task. Empty if the cluster had no nodes. */
  refusedBy: ReadonlySet<string>;
}

export function mayBecomeSchedulable(
  { filters }: Profile,
  snapshot: Snapshot,
  { event, task, refusedBy }: HintQuery,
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

/**
 * Reports whether preemption may have become possible for the pending task as a result of the event. It
 * checks only whether the affected node would have enough resources once lower-priority tasks are evicted.
 */
export function mayEnablePreemption(
  { filters }: Profile,
  cluster: Pick<PreemptionState, 'snapshot' | 'residents'>,
  { event, task, refusedBy }: HintQuery,
): boolean {
  if (event.type === 'ClaimChanged' || event.type === 'TaskPlaced' || event.type === 'NodeRemoved')
    return false;
  const { requests } = task;
  const limit = victimLimit(task);
  // A task was removed from the node. If the pending task was allowed to preempt that task, the removal is no
  // reason to retry. The last preemption attempt already counted the removed task's resources as available.
  if (event.type === 'TaskReleased' && event.priority !== undefined && event.priority < limit) return false;
  if (!filters.some(({ name, cleared }) => cleared && refusedBy.has(name))) return false;
  const { slot } = event;
  for (const resource in requests)
    if (clearable(cluster, { resource, slot, limit }) < requests[resource]!) return false;
  return true;
}
