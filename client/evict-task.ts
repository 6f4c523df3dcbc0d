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

export interface EvictionOptions
  extends Pick<DeleteParameters, 'gracePeriodSeconds' | 'preconditions' | 'dryRun'> {
  /** Do not ask for a replacement to start before the task stops. */
  stopsFirst?: boolean;
  /** A human-readable reason for the eviction. */
  reason: string;
}

/**
 * Evicts a task. The result says whether the task is already shutting down:
 * - `'ending'`: yes, the task is terminating.
 * - `'leaving'`: not yet. The task keeps running until its replacement is ready on another node. If the
 *   replacement is not ready in time, the eviction is abandoned, and the caller may try again.
 *
 * Throws ApiError TooManyRequests if a disruption budget forbids the eviction. May also throw NotFound or
 * Conflict.
 */
export async function evictTask(
  client: Client,
  { metadata: { name, namespace } }: Task,
  { reason, stopsFirst, dryRun, ...deleteOptions }: EvictionOptions,
): Promise<'ending' | 'leaving'> {
  const annotations = {
    ...(stopsFirst ? {} : { [surgeAnnotation]: replacementFirst }),
    [moveReasonAnnotation]: reason,
  };
  const body = {
    apiVersion: 'policy/v1',
    kind: 'Eviction',
    metadata: { name, namespace, annotations },
    deleteOptions: {
      apiVersion: 'v1',
      kind: 'DeleteOptions',
      ...deleteOptions,
      ...(dryRun ? { dryRun: ['All'] } : {}),
    },
  };
  const path = objectPath(Task, { name, ...(namespace === undefined ? {} : { namespace }) }, 'eviction');
  const answer = (await client.raw(path, { method: 'POST', body })) as { reason?: string };
  return answer.reason === leavingCondition ? 'leaving' : 'ending';
}
