/** Tests that short work uses the capacity that a queue keeps for a starving job, and never delays that job. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { replayInQueue } from '../../../../bench/kit/batch-trace/queue-replay.ts';
import { replayInOrder } from '../../../../bench/kit/batch-trace/reference-policies.ts';
import { parseSwf } from '../../../../bench/kit/batch-trace/swf.ts';
import { allocateShares } from '../../../../controllers/scheduling/queue/fair-share.ts';
import type { QueueTerms } from '../../../../controllers/scheduling/queue/ledger.ts';
import type { Applicant } from '../../../../controllers/scheduling/queue/shares.ts';
import { queueOf } from './objects.ts';
import { QueueModel, type Run } from './queue-model.ts';

const limited = (cpu: number) =>
  new QueueModel([queueOf('q', { limit: { cpu: `${cpu}` }, starvationSeconds: 0 })]);

/** Submits a job that runs for exactly its time limit. */
function submit(model: QueueModel, size: number, seconds: number, queue = 'q'): Run {
  const run = model.submit(seconds, { queue, size, deadlineSeconds: seconds });
  model.admit();
  return run;
}

function startSeconds(model: QueueModel, runs: readonly Run[]): number[] {
  const nowMs = model.nowMs;
  while (model.step());
  return runs.map(({ startMs }) => (startMs! - nowMs) / 1000);
}

test('a job overtakes the head if it ends in time, or if the head fits beside it', () => {
  const model = limited(6);
  const sizes = [
    [3, 100],
    [5, 50],
    [2, 101],
    [1, 9000],
    [1, 9000],
    [2, 100],
  ] as const;
  const runs = sizes.map(([size, seconds]) => submit(model, size, seconds));
  expect(startSeconds(model, runs)).toEqual([0, 100, 150, 0, 150, 0]);
});

test('the grace period counts toward the run time of a backfilled job', () => {
  const model = limited(2);
  const runs = [submit(model, 1, 100), submit(model, 2, 50)];
  runs.push(model.submit(90, { queue: 'q', deadlineSeconds: 90, graceSeconds: 30 }));
  model.admit();
  expect(startSeconds(model, runs)).toEqual([0, 100, 150]);
});

test('nothing overtakes a job that waits for a task without a time limit', () => {
  const model = limited(2);
  model.submit(100, { queue: 'q' });
  model.admit();
  expect(startSeconds(model, [submit(model, 2, 50), submit(model, 1, 1)])).toEqual([100, 150]);
});

test("a queue's default run time is enough to backfill, and an extended limit counts", () => {
  const model = new QueueModel([queueOf('q', { limit: { cpu: '2' }, defaultRunSeconds: 500 })]);
  const first = submit(model, 1, 100);
  submit(model, 2, 50);
  const usual = model.submit(10, { queue: 'q' });
  expect(model.admit()).toBe(0);
  first.tasks[0]!.spec = { ...first.tasks[0]!.spec, activeDeadlineSeconds: 500 };
  model.admit();
  expect(usual.startMs).toBe(model.nowMs);
});

test('backfill does not take the part of a guarantee that the head would reclaim', () => {
  const model = new QueueModel([
    queueOf('q', { guaranteed: { cpu: '4' }, starvationSeconds: 0 }),
    queueOf('other', { guaranteed: { cpu: '2' } }),
  ]);
  submit(model, 2, 10);
  for (let count = 0; count < 3; count++) submit(model, 1, 1000, 'other');
  expect(startSeconds(model, [submit(model, 4, 50), submit(model, 1, 900)])[0]).toBe(10);
});

test('a gang keeps its turn although backfill raises the share of its queue', () => {
  const model = new QueueModel([
    queueOf('p', { limit: { cpu: '4' }, usageHalfLifeSeconds: 600, maxRunSeconds: 1000 }),
    queueOf('a', { parent: 'p' }),
    queueOf('z', { parent: 'p' }),
  ]);
  for (const seconds of [100, 200, 300, 400]) submit(model, 1, seconds, 'a');
  const gang = submit(model, 4, 50, 'z');
  for (let count = 0; count < 30; count++) submit(model, 1, 20, 'z');
  for (let count = 0; count < 5; count++) submit(model, 1, 400, 'a');
  const backfilled = [...model.runs.values()][5]!;
  expect(startSeconds(model, [gang, backfilled])).toEqual([400, 100]);
});

test("freed capacity is kept for a queue's larger tasks while its share is the smallest", () => {
  const queues = ['p', 'small', 'large'].map(
    (name): QueueTerms => ({
      name,
      weight: 1,
      guaranteed: {},
      ...(name === 'p' ? { limit: { cpu: 16 } } : { parent: 'p', limit: {} }),
    }),
  );
  const array = (uid: string, cpu: number, tasks: number): Applicant => {
    const counts = { wanted: 1000, minMember: 1, tasks, held: tasks, reserved: 0 };
    return { uid, queue: uid, priority: 0, createdMs: 0, isOverdue: true, requests: { cpu }, ...counts };
  };
  let [small, large] = [16, 0];
  for (let ended = 0; ended < 20; ended++) {
    const { tasks } = allocateShares({
      queues,
      jobs: [array('small', 1, small - 1), array('large', 4, large)],
    });
    [small, large] = [tasks.get('small')!, tasks.get('large')!];
  }
  expect([small, large]).toEqual([8, 2]);
});

test('whatever arrives later, the job at the head starts no later than it would alone', async () => {
  const job = fc.record({ size: fc.integer({ min: 1, max: 8 }), seconds: fc.integer({ min: 1, max: 60 }) });
  const jobs = fc.array(job, { minLength: 1, maxLength: 8 });
  await fc.assert(
    fc.property(jobs, jobs, (earlier, later) => {
      const startOfHead = (others: typeof later): number => {
        const model = limited(8);
        const runs = earlier.map(({ size, seconds }) => submit(model, size, seconds));
        const head = runs.find(({ startMs }) => startMs === undefined) ?? runs[0]!;
        for (const { size, seconds } of others) submit(model, size, seconds);
        return startSeconds(model, [head])[0]!;
      };
      expect(startOfHead(later)).toBe(startOfHead([]));
    }),
    { numRuns: 25 },
  );
});

test('the trace benchmark agrees with EASY on a log in which only one job can backfill', () => {
  const record = (submit: number, run: number, size: number, limit: number) =>
    `1 ${submit} 0 ${run} ${size} -1 -1 ${size} ${limit} -1 1 1 1 -1 -1 -1 -1 -1`;
  const records = [
    record(0, 500, 2, 900),
    record(10, 50, 4, 60),
    record(20, 999, 1, 990),
    record(30, 40, 2, 100),
  ];
  const trace = parseSwf(['; MaxProcs: 4', ...records, record(40, -1, 1, 60)].join('\n'))!;
  const all = [
    replayInOrder(trace, false),
    replayInOrder(trace, true),
    replayInQueue(trace, { maxRunSeconds: 990 }),
  ];
  expect(all.map((starts) => trace.jobs.map((one) => starts.get(one)))).toEqual([
    [0, 500, 550, 550],
    [0, 500, 550, 30],
    [0, 500, 550, 30],
  ]);
});
