/**
 * The two cases in which the job controller changes tasks without first reading the job and its tasks from the
 * API server. Both apply only to the jobs of Kubernetes workloads (design 0089).
 */

import { createHash } from 'node:crypto';
import { isOfWorkload } from '../../../api/kinds/pods/pod-owner.ts';
import type { Job, Task } from '../../../api/kinds/resources.ts';
import { RecentMap } from '../../../lib/recent-map.ts';
import { workloadOf } from '../kubernetes/owner-events.ts';
import { fittingBatch } from './bulk-writes.ts';
import { type Action, taskName } from './plan.ts';

/** More tasks than this are created in growing batches, so that a refused template fails cheaply. */
const maxFirstTasks = 10;
const maxRemembered = 10_000;

export interface JobAndTasks {
  job: Job;
  /** All tasks with the job's name label. */
  tasks: readonly Task[];
}

/** Returns whether the job runs interchangeable pods for a Kubernetes workload, outside any queue. */
export function isPlainWorkload(job: Job): boolean {
  const { type, update, queue, identity, distributed, runPolicy } = job.spec;
  const isPlain = queue === undefined && !identity && !distributed && runPolicy !== 'AtMostOnce';
  const isOwned = workloadOf(job) !== undefined && isOfWorkload(job.spec.template.metadata);
  return isOwned && isPlain && (type === 'Batch' || update.replicaSets !== undefined);
}

/**
 * Returns whether the actions create the first tasks of a new job. The controller writes the job's first status
 * in the same transaction, which fails if the cached job is stale or one of the tasks exists.
 */
export function isFirstStep({ job, tasks }: JobAndTasks, actions: readonly Action[]): boolean {
  return (
    !job.status.observedGeneration &&
    tasks.length === 0 &&
    (job.spec.update.replicaSets?.length ?? 0) <= 1 &&
    actions.length <= maxFirstTasks &&
    fittingBatch(
      job,
      actions.filter((action) => action.type === 'create'),
    ).length === actions.length
  );
}

interface Expectation {
  generation: number;
  /** A hash of the names of the tasks that are not terminating. */
  digest: string;
}

/**
 * Remembers which tasks each job should have after the controller's last actions. Once the cache shows
 * exactly these, it is safe to resize a ReplicaSet from the cache, as with the expectations of Kubernetes'
 * controllers.
 */
export class ExpectedTasks {
  readonly #jobs = new RecentMap<string | undefined, Expectation>(maxRemembered);

  /** Call this after all `actions` have succeeded. */
  expect({ job, tasks }: JobAndTasks, actions: readonly Action[]): void {
    const { uid, generation = 0 } = job.metadata;
    const names = remainingNames(tasks);
    for (const action of actions) {
      if (action.type === 'create') names.add(taskName(job, action.index, action.attempt));
      if (action.type === 'delete') names.delete(action.task.metadata.name);
    }
    this.#jobs.set(uid, { generation, digest: digestOf(names) });
  }

  /** Call this before acting, because an action that fails may still have taken effect. */
  forget({ metadata }: Job): void {
    this.#jobs.delete(metadata.uid);
  }

  /** Returns whether `actions` only carry out a newer spec, and the cached tasks are the expected ones. */
  allows({ job: { metadata, spec }, tasks }: JobAndTasks, actions: readonly Action[]): boolean {
    const expected = this.#jobs.get(metadata.uid);
    return (
      spec.update.replicaSets !== undefined &&
      expected !== undefined &&
      (metadata.generation ?? 0) > expected.generation &&
      actions.every(
        (action) => action.type === 'create' || (action.type === 'delete' && action.reason === 'ScaledDown'),
      ) &&
      digestOf(remainingNames(tasks)) === expected.digest
    );
  }
}

function remainingNames(tasks: readonly Task[]): Set<string> {
  return new Set(
    tasks.filter(({ metadata }) => !metadata.deletionTimestamp).map(({ metadata }) => metadata.name),
  );
}

function digestOf(names: ReadonlySet<string>): string {
  return createHash('sha256')
    .update([...names].sort().join())
    .digest('base64');
}
