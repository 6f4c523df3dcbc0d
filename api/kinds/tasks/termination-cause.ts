/** Classifies why a task terminated, for the journal and `gantry usage --terminations`. Pure functions. */
import { conditionOf } from '../../meta/conditions.ts';
import { disruptionCondition } from './task-phase.ts';
import type { Task } from './task-schema.ts';

export const terminationCauses = [
  'Completed',
  'Failed',
  'OutOfMemory',
  'DeadlineExceeded',
  'Preempted',
  'Drained',
  'Evicted',
  'NodePressure',
  'NodeShutdown',
  'NodeLost',
  'Updated',
  'ScaledDown',
  'Suspended',
  'GroupRestarted',
  'JobFinished',
  'Deleted',
] as const;
export type TerminationCause = (typeof terminationCauses)[number];

/** Holds the cause that a delete request gave, until the task has stopped. */
export const terminationCauseAnnotation = 'gantry.dev/termination-cause';

export function asTerminationCause(value: unknown): TerminationCause | undefined {
  return terminationCauses.find((cause) => cause === value);
}

const causesByReason = new Map<string | undefined, TerminationCause>([
  ['OOMKilled', 'OutOfMemory'],
  ['DeadlineExceeded', 'DeadlineExceeded'],
  ['Preempted', 'Preempted'],
  ['RoomReclaimed', 'Preempted'],
  ['NodeShutdown', 'NodeShutdown'],
  ['NodeLost', 'NodeLost'],
  ['Fenced', 'NodeLost'],
]);

/** Takes a bound task that has reached a terminal phase, or its last state before it was removed. */
export function terminationCauseOf({
  metadata,
  status,
}: Pick<Task, 'metadata' | 'status'>): TerminationCause {
  if (status.phase === 'Succeeded') return 'Completed';
  const disruption = conditionOf(status.conditions, disruptionCondition);
  const known = causesByReason.get(disruption?.reason) ?? causesByReason.get(status.reason);
  if (metadata.deletionTimestamp !== undefined) {
    const given = asTerminationCause(metadata.annotations?.[terminationCauseAnnotation]);
    return given ?? known ?? (disruption ? 'Evicted' : 'Deleted');
  }
  // A task is removed without a grace period when its node is gone.
  if (status.phase !== 'Failed') return 'NodeLost';
  // An eviction for exceeding the task's own limits is no disruption.
  if (known || !disruption) return known ?? 'Failed';
  return status.reason === 'Evicted' ? 'NodePressure' : 'NodeLost';
}
