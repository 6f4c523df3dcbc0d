/**
 * Explains why a queue has not admitted all tasks of a job, by running the queue controller's code on the
 * current state.
 */
import { queuePositionText } from '../../api/kinds/jobs/queue-position.ts';
import type { Job } from '../../api/kinds/resources.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { type WhyWaiting, whyWaiting } from '../../controllers/scheduling/queue/why-waiting.ts';
import type { Clock } from '../../lib/clock.ts';
import { ifReadable } from '../cluster-snapshot.ts';
import type { WarningHandler } from '../warnings.ts';
import { readQueueView } from './queue-view.ts';

export interface QueueExplanation {
  type: 'QueuedJob';
  /** The job's `namespace/name`. */
  job: string;
  message: string;
  /** The job's position and estimated start. Absent if the queue has admitted some of its tasks. */
  position?: string | undefined;
  notes?: WhyWaiting['notes'];
  /**
   * Suggested changes that would let the queue admit more of the job's tasks. Absent if the user lacks
   * permission to read the state of the queues.
   */
  ideas?: WhyWaiting['ideas'];
}

export async function explainQueuedJob(
  job: Job,
  { client, clock, onWarning }: { client: Client; clock: Clock; onWarning: WarningHandler },
): Promise<QueueExplanation> {
  const view = await ifReadable(readQueueView(client, clock), onWarning);
  const message = conditionOf(job.status.conditions, 'Admitted')?.message ?? '';
  const position = queuePositionText(job, clock.now());
  return { type: 'QueuedJob', job: keyOf(job), position, ...(view ? whyWaiting(view, job) : { message }) };
}
