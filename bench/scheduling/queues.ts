/**
 * Measures the queue controllers without an API server: the time of an admission decision, the cost of long
 * queues, and the accuracy of estimated starts. `--against DIR` also times the admission of another checkout.
 */
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { decideQueues } from '../../controllers/scheduling/queue/decide.ts';
import { allocateShares } from '../../controllers/scheduling/queue/fair-share.ts';
import { decideForecasts } from '../../controllers/scheduling/queue/forecast/decide.ts';
import type { QueueTerms } from '../../controllers/scheduling/queue/ledger.ts';
import type { Applicant } from '../../controllers/scheduling/queue/shares.ts';
import { seededRandom } from '../../lib/random.ts';
import { queueOf } from '../../test/controllers/scheduling/queue/objects.ts';
import { QueueModel, type Run } from '../../test/controllers/scheduling/queue/queue-model.ts';
import { percentile, type Table } from '../kit/table.ts';

const sizes = [
  { queues: 10, jobs: 100 },
  { queues: 100, jobs: 1000 },
  { queues: 100, jobs: 10_000 },
];
const tasksPerJob = 100;
const decisions = 50;

type Decide = typeof decideQueues;

export async function run(args: string[]): Promise<Table[]> {
  const { against } = parseArgs({ args, options: { against: { type: 'string' } } }).values;
  const other: { decideQueues: Decide } | undefined =
    against === undefined
      ? undefined
      : await import(resolve(against, 'controllers/scheduling/queue/decide.ts'));
  return [decisionTable(), backlogTable(other?.decideQueues), accuracyTable()];
}

function decisionTable(): Table {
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

function backlogTable(other: Decide | undefined): Table {
  return {
    title: 'Long queues: the cost of one admission',
    columns: [
      'queues',
      'waiting jobs',
      'admission, ms',
      'other checkout, ms',
      'in a hierarchy, ms',
      'estimates, ms',
      'jobs written',
      'at most',
    ],
    rows: [1, 100].flatMap((queues) => [1000, 10_000].map((jobs) => measureBacklog(queues, jobs, other))),
    notes: ['Times are medians of 15 alternating rounds. Writes are of 9 admissions in the hierarchy.'],
  };
}

/** Returns queues that run 100 jobs in total, while `waiting` more wait. */
function backlogOf(count: number, waiting: number, parent?: string): QueueModel {
  const guaranteed = { cpu: `${100 / count}` };
  const queues = Array.from({ length: count }, (_, at) =>
    queueOf(`q${at}`, { guaranteed, ...(parent && { parent }) }),
  );
  const model = new QueueModel(
    parent ? [queueOf(parent, { usageHalfLifeSeconds: 86_400 }), ...queues] : queues,
  );
  for (let at = 0; at < 100 + waiting; at++) {
    const seconds = 600 + ((at * 37) % 600);
    model.submit(seconds, { queue: `q${at % count}`, deadlineSeconds: seconds });
  }
  model.admit();
  return model;
}

function measureBacklog(queues: number, jobs: number, other: Decide | undefined): (string | number)[] {
  const [flat, tree] = [backlogOf(queues, jobs).view, backlogOf(queues, jobs, 'all')];
  tree.forecast();
  const { view } = tree;
  const actions = [
    () => decideQueues(flat),
    () => other?.(flat),
    () => decideQueues(view),
    () => decideForecasts(view),
  ];
  const times = actions.map((): number[] => []);
  for (let round = 0; round < 15; round++)
    for (const [at, action] of actions.entries()) {
      const startMs = performance.now();
      action();
      times[at]!.push(performance.now() - startMs);
    }
  const writes = Array.from({ length: 9 }, () => {
    tree.step();
    return 1 + tree.forecast();
  });
  const medians = times.map((samples, at) => (at === 1 && !other ? '-' : percentile(samples, 0.5)));
  return [queues, jobs, ...medians, percentile(writes, 0.5), Math.max(...writes)];
}

interface Workload {
  name: string;
  /** How far a task's duration is from the typical duration of its program, at most. */
  spread: number;
  /** The deadline as a multiple of the duration. With a deadline, no two jobs run the same program. */
  deadline?: number;
  /** Whether jobs keep arriving. Otherwise all arrive at once. */
  isStream?: boolean;
}

const workloads: Workload[] = [
  { name: 'exact deadlines', spread: 0.3, deadline: 1 },
  { name: 'deadlines twice the duration', spread: 0.3, deadline: 2 },
  { name: 'repeated programs, ±30 %', spread: 0.3 },
  { name: 'repeated programs, ±90 %', spread: 0.9 },
  { name: 'repeated programs, ±30 %, arrivals', spread: 0.3, isStream: true },
];

function accuracyTable(): Table {
  return {
    title:
      'Estimated starts: the error of the first estimate of each job, relative to the wait that followed',
    columns: ['workload', 'jobs that waited', 'with an estimate', 'median error, %', 'p90, %'],
    rows: workloads.map(measureAccuracy),
    notes: [
      'Three queues share 16 CPUs on virtual time. Tasks take 5 to 20 minutes; every tenth job is a gang of 4.',
    ],
  };
}

function measureAccuracy({ name, spread, deadline, isStream }: Workload): (string | number)[] {
  const random = seededRandom(1);
  const model = new QueueModel([
    queueOf('all', { limit: { cpu: '16' }, usageHalfLifeSeconds: 86_400 }),
    ...[1, 2, 3].map((weight) => queueOf(`q${weight}`, { parent: 'all', weight })),
  ]);
  const waited = new Set<Run>();
  const estimates = new Map<Run, { atMs: number; startMs: number }>();
  const observe = (): void => {
    model.forecast();
    for (const one of model.runs.values()) {
      const { waiting } = one.job.status;
      if (waiting) waited.add(one);
      if (waiting?.estimatedStartTime && !estimates.has(one))
        estimates.set(one, { atMs: model.nowMs, startMs: Date.parse(waiting.estimatedStartTime) });
    }
  };
  for (let at = 0; at < 200; at++) {
    const kind = 1 + Math.floor(random.next() * 4);
    const seconds = Math.round(300 * kind * (1 + spread * (2 * random.next() - 1)));
    const facts = { program: `p${deadline ? at : kind}`, deadlineSeconds: deadline && deadline * seconds };
    model.submit(seconds, { queue: `q${1 + (at % 3)}`, size: at % 10 === 9 ? 4 : 1, ...facts });
    if (!isStream) continue;
    const untilMs = model.nowMs + 1000 * Math.ceil(random.next() * 90);
    for (model.admit(); model.nowMs < untilMs; model.step(untilMs)) observe();
  }
  model.admit();
  do observe();
  while (model.step());
  const errors = [...estimates].map(
    ([one, { atMs, startMs }]) =>
      (100 * Math.abs(startMs - one.startMs!)) / Math.max(1000, one.startMs! - atMs),
  );
  return [name, waited.size, estimates.size, percentile(errors, 0.5), percentile(errors, 0.9)];
}
