/** Reads the queue controller's inputs (queues, jobs, tasks and priority classes) from a live cluster. */
import { queueLabel } from '../../api/kinds/jobs/job-labels.ts';
import { Job, Namespace, PriorityClass, Queue, Task } from '../../api/kinds/resources.ts';
import type { Client } from '../../client/client.ts';
import { preexistingOf } from '../../controllers/scheduling/queue/applicants.ts';
import type { QueueView } from '../../controllers/scheduling/queue/decide.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';

export async function readQueueView(client: Client, clock: Clock = systemClock): Promise<QueueView> {
  const [queues, jobs, priorityClasses, tasks, namespaces, unqueued] = await Promise.all([
    client.list(Queue),
    client.list(Job, { fieldSelector: 'spec.queue!=' }),
    client.list(PriorityClass),
    client.list(Task, { labelSelector: queueLabel }),
    client.list(Namespace, { labelSelector: queueLabel }),
    client.list(Task, { labelSelector: `!${queueLabel}` }),
  ]);
  return {
    queues: queues.items,
    jobs: jobs.items,
    priorityClasses: priorityClasses.items,
    tasks: tasks.items,
    nowMs: clock.now(),
    preexisting: preexistingOf(namespaces.items, (name) =>
      unqueued.items.filter(({ metadata }) => metadata.namespace === name),
    ),
  };
}
