/**
 * Moves a job into its namespace's queue if the job was created before the namespace got its queue label. The job joins
 * only while it has no active task, because the queue could otherwise preempt running tasks. Until then, the API server
 * queues each new task of the job separately.
 */
import { jobNameLabel, queueLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { isFinished } from '../../../api/kinds/jobs/job-state.ts';
import { Job, Namespace, Task } from '../../../api/kinds/resources.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { hasReason } from '../../../api/meta/api-error.ts';
import type { ReconcileContext } from '../../../client/controller.ts';
import { messageOf } from '../../../lib/errors.ts';

const isActive = ({ status }: Task): boolean => !isTerminal(status.phase);

/** Returns whether the job has changed, in which case its watch event triggers another reconcile. */
export async function joinQueue(job: Job, { cache, client, events }: ReconcileContext): Promise<boolean> {
  const { namespace = '', name, resourceVersion, deletionTimestamp } = job.metadata;
  if (job.spec.queue !== undefined || deletionTimestamp !== undefined || isFinished(job)) return false;
  const queue = cache(Namespace).get({ name: namespace })?.metadata.labels?.[queueLabel];
  if (queue === undefined || cache(Task).ownedBy(job).some(isActive)) return false;
  // The cache may lack tasks that were just created.
  const { items } = await client.list(Task, { namespace, labelSelector: `${jobNameLabel}=${name}` });
  if (items.some(isActive)) return false;
  try {
    const body = { metadata: { resourceVersion }, spec: { queue } };
    await client.patch(Job, job.metadata, { type: 'merge', body });
    events.record(job, {
      type: 'Normal',
      reason: 'JoinedQueue',
      message: `Joined queue ${queue} of the namespace`,
    });
    return true;
  } catch (error) {
    if (hasReason(error, 'Conflict', 'NotFound')) return true;
    const message = `Cannot join queue ${queue}, so each task waits for that queue separately: ${messageOf(error)}`;
    events.record(job, { type: 'Warning', reason: 'FailedJoinQueue', message });
    return false;
  }
}
