/**
 * Finds the tasks of jobs that were deleted or moved to another queue. A job's status accounts for its tasks. Without
 * the job, the queue counts the tasks themselves, and the cache may not have the newest of them yet.
 */
import { jobNameLabel, queueLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { type Job, Task } from '../../../api/kinds/resources.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import type { ReconcileContext } from '../../../client/controller.ts';
import { listAllPages } from '../../../client/list-pages.ts';
import type { QueueDecision } from './decide.ts';

const membershipOf = ({ metadata, spec }: Job): string => `${metadata.uid} ${spec.queue}`;

export class DepartedJobs {
  /** The jobs that may have tasks in a queue, by `membershipOf`. */
  readonly #admitted = new Map<string, Job>();

  /** Call this with every decision, before it is written. */
  remember(decisions: readonly QueueDecision[]): void {
    for (const { admissions } of decisions)
      for (const { job, admission } of admissions)
        if (admission.held > 0) this.#admitted.set(membershipOf(job), job);
  }

  /** Reads the tasks of the remembered jobs that are missing from `liveJobs`, and returns those that the cache lacks. */
  async uncachedTasks(
    liveJobs: readonly Job[],
    { client, cache }: Pick<ReconcileContext, 'client' | 'cache'>,
  ): Promise<Task[]> {
    const live = new Map(liveJobs.map((job) => [membershipOf(job), job]));
    const uncached: Task[][] = [];
    for (const [membership, { metadata, spec }] of this.#admitted) {
      const job = live.get(membership);
      if (job) {
        if (!job.status.admission?.held) this.#admitted.delete(membership);
        continue;
      }
      const { items } = await listAllPages(client, Task, {
        namespace: metadata.namespace,
        labelSelector: `${jobNameLabel}=${metadata.name},${queueLabel}=${spec.queue}`,
      });
      const missing = items.filter(
        (task) => cache(Task).get(keyOf(task))?.metadata.uid !== task.metadata.uid,
      );
      if (missing.length === 0) this.#admitted.delete(membership);
      uncached.push(missing);
    }
    return uncached.flat();
  }
}
