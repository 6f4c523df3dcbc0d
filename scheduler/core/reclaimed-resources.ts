/**
 * Converts a task to request reclaimed resources: CPU and memory that other tasks request but do not use. The
 * scheduler treats reclaimed CPU and memory as ordinary resources with their own names, so all filters,
 * scores and caches work unchanged for the converted task.
 */
import {
  asReclaimedRequests,
  mayBorrow,
  reclaimedResourceNames,
} from '../../api/kinds/scheduling/reclaimed-resources.ts';
import type { SchedulingTask } from './snapshot/scheduling-task.ts';
import type { Snapshot } from './snapshot/snapshot.ts';

/**
 * Returns a copy of the task that requests reclaimed CPU and memory instead of regular CPU and memory.
 * Reclaimed resources are capacity that other tasks request but do not use.
 *
 * Returns undefined in these cases:
 *  - The task may not use reclaimed resources. Gang members and tasks with a reservation never may.
 *  - The task requests neither CPU nor memory.
 *  - No node offers reclaimed resources.
 */
export function onReclaimedResources(task: SchedulingTask, snapshot: Snapshot): SchedulingTask | undefined {
  const { requests, gang, reservation, signature, priority, job, lentRoom, livesLong } = task;
  const { cpu = 0, memory = 0 } = requests;
  const isLent =
    (cpu > 0 && snapshot.resource(reclaimedResourceNames.cpu) !== undefined) ||
    (memory > 0 && snapshot.resource(reclaimedResourceNames.memory) !== undefined);
  if (!isLent || gang || reservation !== undefined) return undefined;
  if (!mayBorrow({ priority, job, lentRoom, restartPolicy: livesLong ? 'Always' : undefined }))
    return undefined;
  return { ...task, requests: asReclaimedRequests(requests), signature: `${signature}\nlent` };
}
