/** Asks for the eviction of a task, within disruption budgets; if its job allows, its stand-in comes first (disruptions/stand-in.ts). */
import { moveReasonAnnotation, standInAnnotation, standInFirst } from '../api/kinds/disruptions/stand-in.ts';
import { Task } from '../api/kinds/resources.ts';
import { leavingCondition } from '../api/kinds/tasks/task-phase.ts';
import type { Client, DeleteParameters } from './client.ts';
import { objectPath } from './resource-path.ts';

export interface EvictionOptions extends Pick<DeleteParameters, 'gracePeriodSeconds' | 'preconditions'> {
  /** For people: why it has to leave. */
  reason: string;
}

/**
 * `leaving`: it goes on until its stand-in is ready, or the time for that is over; then it may be asked again. Throws
 * ApiError TooManyRequests when a budget cannot spare it, NotFound, Conflict.
 */
export async function evictTask(
  client: Client,
  { metadata: { name, namespace } }: Task,
  { reason, ...deleteOptions }: EvictionOptions,
): Promise<'ending' | 'leaving'> {
  const annotations = { [standInAnnotation]: standInFirst, [moveReasonAnnotation]: reason };
  const body = {
    apiVersion: 'policy/v1',
    kind: 'Eviction',
    metadata: { name, namespace, annotations },
    deleteOptions: { apiVersion: 'v1', kind: 'DeleteOptions', ...deleteOptions },
  };
  const path = objectPath(Task, { name, ...(namespace === undefined ? {} : { namespace }) }, 'eviction');
  const answer = (await client.raw(path, { method: 'POST', body })) as { reason?: string };
  return answer.reason === leavingCondition ? 'leaving' : 'ending';
}
