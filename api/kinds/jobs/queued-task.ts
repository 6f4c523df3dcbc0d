/**
 * Standalone tasks in a queue: Pods and tasks without a job, and units of Reservations. The API server creates them with a scheduling
 * gate, and the queue controller removes it when the queue has capacity. Free of schemas.
 */

import type { Task } from '../tasks/task.ts';
import { queueLabel } from './job-labels.ts';

/** Label that the API server gives such a task, beside the name of its queue. */
export const standaloneLabel = 'gantry.dev/standalone';

export const queueGate = 'gantry.dev/queue';

export function isStandalone({ metadata }: { metadata: Pick<Task['metadata'], 'labels'> }): boolean {
  return metadata.labels?.[standaloneLabel] !== undefined;
}

export function waitsForQueue({ spec }: { spec: Pick<Task['spec'], 'schedulingGates'> }): boolean {
  return (spec.schedulingGates ?? []).some(({ name }) => name === queueGate);
}

/** A standalone task without the labels and the gate that put it into its queue. */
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
