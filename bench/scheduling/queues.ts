/**
 * Measures one admission decision of the queue controller over all queues and jobs, both from an empty state
 * and after a small change.
 */

import { allocateShares } from '../../controllers/queue/fair-share.ts';
import type { QueueTerms } from '../../controllers/queue/ledger.ts';
import type { Applicant } from '../../controllers/queue/shares.ts';
import { percentile, type Table } from '../kit/table.ts';

const sizes = [
  { queues: 10, jobs: 100 },
  { queues: 100, jobs: 1000 },
  { queues: 100, jobs: 10_000 },
];
const tasksPerJob = 100;
const decisions = 50;

export function run(): Table {
  return {
    title: 'Queue admission: time for one decision over all queued jobs',
    columns: [
      'queues',
      'jobs',
      'tasks requested',
      'tasks admitted',
      'from empty, ms',
      'after one job finishes, ms',
      'p99',
    ],
    rows: sizes.map(measure),
    notes: ['Half of the jobs have a higher priority and may preempt the others.'],
  };
}

function measure({ queues: queueCount, jobs: jobCount }: (typeof sizes)[number]): number[] {
  const own = { cpu: (jobCount * tasksPerJob * 1000) / 3 / queueCount };
  const queues = Array.from({ length: queueCount }, (_, at): QueueTerms => {
    return { name: `q${at}`, guaranteed: own, limit: { cpu: 3 * own.cpu }, weight: 1 + (at % 3) };
  });
  let jobs = Array.from({ length: jobCount }, (_, at): Applicant => {
    const isLarge = Math.floor(at / queueCount) % 2;
    const requests = { cpu: 500 + 500 * isLarge, memory: 2 ** 30, pods: 1 };
    const facts = { wanted: tasksPerJob, minMember: 1, tasks: 0, reserved: 0, held: 0, requests };
    return { queue: `q${at % queueCount}`, uid: `j${at}`, priority: isLarge, createdMs: at, ...facts };
  });
  const startMs = performance.now();
  const first = allocateShares({ queues, jobs });
  const firstMs = performance.now() - startMs;
  const times: number[] = [];
  for (let turn = 0, { tasks, reserved } = first; turn < decisions; turn++) {
    jobs = jobs.map((job) => {
      const now = tasks.get(job.uid)!;
      return { ...job, tasks: now, held: now, reserved: reserved.get(job.uid)! };
    });
    const ended = jobs.find((job) => job.tasks > 0)!;
    jobs = jobs.map((job) => (job === ended ? { ...job, wanted: 0, tasks: 0, reserved: 0, held: 0 } : job));
    const fromMs = performance.now();
    ({ tasks, reserved } = allocateShares({ queues, jobs }));
    times.push(performance.now() - fromMs);
  }
  const admitted = [...first.tasks.values()].reduce((sum, count) => sum + count, 0);
  const all = jobCount * tasksPerJob;
  return [queueCount, jobCount, all, admitted, firstMs, percentile(times, 0.5), percentile(times, 0.99)];
}
