/**
 * Lent room: cpu and memory that tasks of the higher bands reserve and do not use, for tasks of the lower ones until
 * the owner wants it back (Borg, EuroSys'15 section 5.5). It is counted apart from the node's own room, under names
 * that no resource of a user can have, so that neither ever eats into the other. Free of schemas: the scheduler
 * decides and the API server binds with the same numbers.
 */
import { type ResourceAmounts, resourceAmounts } from '../../meta/quantity.ts';
import type { NodeStatus } from '../nodes/node.ts';
import { allocatableOf } from '../tasks/devices.ts';
import type { Task } from '../tasks/task.ts';
import { taskRequests } from '../tasks/task-request.ts';
import { bandOf } from './priority-bands.ts';

/** What can be lent, and what it is called then. */
export const lentNames = { cpu: 'lent cpu', memory: 'lent memory' } as const;
const lendable = Object.keys(lentNames) as (keyof typeof lentNames)[];

/** What a task on lent room takes of its node: everything else has to be the node's own. */
export function asLent(requests: ResourceAmounts): ResourceAmounts {
  const taken = { ...requests };
  for (const name of lendable) {
    if (requests[name] === undefined) continue;
    taken[lentNames[name]] = requests[name];
    delete taken[name];
  }
  return taken;
}

/** All room of a node: its own as tasks may have it, and what its agent says can be lent. */
export function roomOf(status: Pick<NodeStatus, 'allocatable' | 'devices' | 'reclaimable'>): ResourceAmounts {
  const room = allocatableOf(status);
  if (!status.reclaimable) return room;
  const reclaimable = resourceAmounts(status.reclaimable);
  for (const name of lendable) if (reclaimable[name]) room[lentNames[name]] = reclaimable[name];
  return room;
}

/** Tasks of the higher bands have what they request for themselves, always. */
export function ownsItsRoom({ priority = 0 }: { priority?: number }): boolean {
  const band = bandOf(priority);
  return band === 'production' || band === 'monitoring';
}

/** Who has no job is not started again, and borrows only if it says so. */
export function mayBorrow(task: {
  priority?: number;
  job?: string;
  lentRoom?: 'Allowed' | 'Never';
}): boolean {
  const { job, lentRoom = job === undefined ? 'Never' : 'Allowed' } = task;
  return lentRoom === 'Allowed' && !ownsItsRoom(task);
}

/** What the task requests, by the names of roomOf. */
export function requestedRoom({ spec }: Pick<Task, 'spec'>): ResourceAmounts {
  const requests = taskRequests(spec);
  return spec.lent ? asLent(requests) : requests;
}

/** What of cpu and memory is taken is expected to be used, as the node's agent says. */
export function expectedUseOf(taken: ResourceAmounts, { reclaimable }: NodeStatus): ResourceAmounts {
  const idle = resourceAmounts(reclaimable);
  const expected = lendable.map((name) => [name, Math.max(0, (taken[name] ?? 0) - (idle[name] ?? 0))]);
  return Object.fromEntries(expected);
}
