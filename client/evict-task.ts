/**
 * Requests the eviction of a task, subject to disruption budgets. If the task's job may temporarily run an
 * extra replica (surge), a new task starts before the evicted task stops. See
 * api/kinds/disruptions/surge-replacement.ts.
 */
import {
  moveReasonAnnotation,
  replacementFirst,
  surgeAnnotation,
} from '../api/kinds/disruptions/surge-replacement.ts';
import { Task } from '../api/kinds/resources.ts';
import { leavingCondition } from '../api/kinds/tasks/task-phase.ts';
import type { Client, DeleteParameters } from './client.ts';
import { objectPath } from './resource-path.ts';

export interface EvictionOptions extends Pick<DeleteParameters, 'gracePeriodSeconds' | 'preconditions'> {
  /** A human-readable reason for the eviction. */
  reason: string;
}

/**
 * Evicts a task, and returns one of two results:
 * - `ending`: the task is terminating.
 * - `leaving`: the task keeps running while its replacement starts. It runs until the replacement is ready,
 *   or until the wait for the replacement times out. The caller may then evict the task again.
 *
 * Throws ApiError TooManyRequests if a disruption budget forbids the eviction. May also throw NotFound or
 * Conflict.
 */
export async function evictTask(
  client: Client,
  { metadata: { name, namespace } }: Task,
  { reason, ...deleteOptions }: EvictionOptions,
): Promise<'ending' | 'leaving'> {
  const annotations = { [surgeAnnotation]: replacementFirst, [moveReasonAnnotation]: reason };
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
