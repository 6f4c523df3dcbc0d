/**
 * Finds preemptions within queues, or under the guarantee of a parent, that would repeat forever.
 *
 * For example, an urgent job of queue A preempts a job of A and borrows memory from queue B. An urgent job of B
 * preempts a job of B and borrows CPU from A. Both preempted jobs now fit into their queue's guarantee, so they
 * reclaim the memory and the CPU, and the urgent jobs preempt them again.
 */
import type { Applications, Shares } from './shares.ts';

/** Allocations settle or repeat within a few passes. This limit bounds the cost if they do neither. */
const maxPasses = 32;

/**
 * Computes the allocations that follow `first` if no job changes and preempted tasks terminate at once. If those
 * allocations form a cycle, returns the uids of the jobs that preempt during the cycle.
 */
export function preemptorsInCycle(
  applications: Applications,
  first: Shares,
  allocate: (applications: Applications) => Shares,
): string[] {
  const passes: { counts: string; preemptors: ReadonlySet<string> }[] = [];
  for (let shares = first; passes.length < maxPasses;) {
    const jobs = applications.jobs.map((job) => {
      const tasks = (shares.tasks.get(job.uid) ?? 0) + (shares.reserved.get(job.uid) ?? 0);
      return { ...job, tasks, held: tasks, reserved: 0 };
    });
    const counts = jobs.map(({ tasks }) => tasks).join();
    const earlier = passes.findIndex((pass) => pass.counts === counts);
    passes.push({ counts, preemptors: shares.preemptors });
    if (earlier >= 0) {
      const cycle = passes.slice(earlier + 1);
      return cycle.length === 1 ? [] : cycle.flatMap(({ preemptors }) => [...preemptors]);
    }
    shares = allocate({ ...applications, jobs, leftovers: [] });
  }
  return [];
}
