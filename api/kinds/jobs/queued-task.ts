/**
 * Queueing of standalone tasks, which do not belong to a job. These include Pods and the tasks that only hold
 * capacity for a Reservation. The API server adds a scheduling gate when it creates such a task in a queue.
 * The queue controller removes the gate when the queue has capacity. The new tasks of a job that has not yet joined
 * its namespace's queue are standalone too.
 */

import type { Task } from '../tasks/task.ts';
import { frameworkLabel, queueLabel } from './job-labels.ts';

/**
 * Label on Task, set by the API server. "true" on a task that is in a queue but belongs to no job, such as a bare
 * Pod. The queue controller admits such tasks individually.
 */
export const standaloneLabel = 'gantry.dev/standalone';

/** The scheduling gate that holds a task back until its queue admits it. */
export const queueGate = 'gantry.dev/queue';

export function isStandalone({ metadata }: { metadata: Pick<Task['metadata'], 'labels'> }): boolean {
  return metadata.labels?.[standaloneLabel] !== undefined;
}

/**
 * Returns whether a task never went through queue admission, although it counts against its namespace's queue, if any.
 * Such a task predates the namespace's queue label, or was created by a Gantry version that did not queue Pods.
 */
export function isUnqueued({ metadata: { labels = {} }, spec }: Pick<Task, 'metadata' | 'spec'>): boolean {
  return spec.reservation === undefined && !(queueLabel in labels) && !(frameworkLabel in labels);
}

export function waitsForQueue({ spec }: { spec: Pick<Task['spec'], 'schedulingGates'> }): boolean {
  return (spec.schedulingGates ?? []).some(({ name }) => name === queueGate);
}

/**
 * If the task is standalone (it has no job), returns a copy without its queue labels and its queue scheduling
 * gate. Returns any other task unchanged.
 */
export function outsideQueue<T extends Pick<Task, 'metadata' | 'spec'>>(task: T): T {
  if (!isStandalone(task)) return task;
  const { [standaloneLabel]: _mark, [queueLabel]: _queue, ...labels } = task.metadata.labels ?? {};
  const { schedulingGates = [], ...spec } = task.spec;
  const others = schedulingGates.filter(({ name }) => name !== queueGate);
  return {
    ...task,
    metadata: { ...task.metadata, labels },
    spec: others.length > 0 ? { ...spec, schedulingGates: others } : spec,
  };
}
