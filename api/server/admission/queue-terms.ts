/** Finds the queue of the work that an object describes, for the admission checks of time limits and sizes. */
import { queueLabel } from '../../kinds/jobs/job-labels.ts';
import { names } from '../../kinds/names.ts';
import type { Job, Queue, Task } from '../../kinds/resources.ts';
import { maxQueueDepth } from '../../kinds/scheduling/queue-tree.ts';
import type { TaskSpec } from '../../kinds/tasks/task.ts';
import { valueAt } from '../../meta/field-path.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import { jobSpecsOf, workloadSpecsOf } from './job-specs.ts';
import { namespaceQueue } from './queue-use.ts';

/** A task, or the template of a job or a Kubernetes workload. */
export interface QueuedWork {
  /** The spec of a pod template has no defaults yet. */
  spec: TaskSpec;
  /** The field path of `spec`. */
  path: string;
  queue: string | undefined;
  /** The spec that holds the template, and its field path. */
  job?: { spec: Partial<Job['spec']>; path: string };
}

/** Leaves out a job that runs in another cluster of the fleet. */
export function workIn(call: Call, object: AnyObject): QueuedWork[] {
  const kind = kindId(call.served.kind);
  if (kind === kindId(names.Task))
    return [{ spec: (object as Task).spec, path: 'spec', queue: object.metadata.labels?.[queueLabel] }];
  const holders = [
    ...jobSpecsOf(kind, object),
    ...workloadSpecsOf(kind, object).map(({ path: inner }) => {
      const path = inner.replace(/\.template\.spec$/, '');
      return { path, spec: valueAt(object, path) as Job['spec'] };
    }),
  ];
  return holders
    .filter(({ spec }) => !spec.placement)
    .map((job) => ({
      spec: job.spec.template.spec as TaskSpec,
      path: `${job.path}.template.spec`,
      queue: job.spec.queue ?? namespaceQueue(call, object),
      job,
    }));
}

/** Returns the queue, its parent, and so on. The objects have no status, and callers must not change them. */
export function lineageOf({ backend }: Call, name: string | undefined): Omit<Queue, 'status'>[] {
  const lineage: Omit<Queue, 'status'>[] = [];
  for (let next = name; next !== undefined && lineage.length < maxQueueDepth;) {
    const queue = backend.cache.kind(names.Queue).get(next)?.fact(withoutStatus);
    if (queue) lineage.push(queue);
    next = queue?.spec.parent;
  }
  return lineage;
}

export function withoutStatus(object: AnyObject): Omit<Queue, 'status'> {
  const { apiVersion, kind, metadata, spec } = object as Queue;
  return { apiVersion, kind, metadata: { name: metadata.name }, spec };
}
