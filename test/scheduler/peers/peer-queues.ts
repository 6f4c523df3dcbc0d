/**
 * Converts the single-resource queues of other schedulers' test tables, and computes the shares that Gantry
 * gives them.
 */

import { allocateShares } from '../../../controllers/scheduling/queue/fair-share.ts';
import type { QueueTerms } from '../../../controllers/scheduling/queue/ledger.ts';
import type { Applicant } from '../../../controllers/scheduling/queue/shares.ts';

export interface PeerQueue {
  name: string;
  guaranteed?: number;
  limit?: number;
  weight?: number;
  /** The queue's jobs, oldest first. */
  jobs?: { size?: number; has?: number; wants: number; priority?: number }[];
}

const resource = 'memory';

/** Returns each queue's allocation after all preempted tasks have terminated. */
export function sharesOf(queues: readonly PeerQueue[]): Record<string, number> {
  const terms = queues.map(
    ({ name, guaranteed = 0, limit, weight = 1 }): QueueTerms => ({
      name,
      guaranteed: { [resource]: guaranteed },
      limit: limit === undefined ? {} : { [resource]: limit },
      weight,
    }),
  );
  let jobs = queues.flatMap(({ name, jobs: own = [] }) =>
    own.map(({ size = 1, has = 0, wants, priority = 0 }, at): Applicant => {
      const facts = {
        wanted: wants,
        minMember: 1,
        tasks: has,
        reserved: 0,
        held: has,
        requests: { [resource]: size },
      };
      return { queue: name, uid: `${name}-${at}`, priority, createdMs: at, ...facts };
    }),
  );
  for (let isSettled = false; !isSettled;) {
    const { tasks, reserved } = allocateShares({ queues: terms, jobs });
    const next = jobs.map((job) => {
      const now = tasks.get(job.uid)!;
      return { ...job, tasks: now, held: now, reserved: reserved.get(job.uid)! };
    });
    isSettled = next.every((job, at) => job.tasks === jobs[at]?.tasks);
    jobs = next;
  }
  const used = ({ name }: PeerQueue): number =>
    jobs.reduce((sum, job) => sum + (job.queue === name ? job.tasks * (job.requests[resource] ?? 0) : 0), 0);
  return Object.fromEntries(queues.filter(({ jobs: own }) => own).map((queue) => [queue.name, used(queue)]));
}
