import { expect, it } from 'vitest';
import type { Job } from '../../../../api/kinds/resources.ts';
import { BulkWrites, fittingBatch } from '../../../../controllers/workloads/job/bulk-writes.ts';
import type { CreateTask } from '../../../../controllers/workloads/job/plan.ts';
import { sleep, VirtualClock } from '../../../../lib/clock.ts';
import { nextTurn } from '../../../../lib/in-turns.ts';

const jobWith = (bytes: number) =>
  ({ spec: { template: { spec: { containers: [{ args: ['x'.repeat(bytes)] }] } } } }) as Job;
const creations = (variables: Record<string, string> = {}): CreateTask[] =>
  Array.from({ length: 100 }, (_, index) => ({ type: 'create', index, attempt: 0, failures: 0, variables }));

it('a batch of large tasks is shorter, but never empty', () => {
  expect([1000, 100_000, 1_000_000].map((bytes) => fittingBatch(jobWith(bytes), creations()).length)).toEqual(
    [100, 5, 1],
  );
  expect(fittingBatch(jobWith(0), creations({ A: 'x'.repeat(100_000) }))).toHaveLength(5);
});

it('a namespace has two batches in flight, and does not hold up another', async () => {
  const bulk = new BulkWrites();
  const ends: (() => void)[] = [];
  for (let batch = 0; batch < 5; batch++)
    void bulk.run({ namespace: 'a', tasks: 100 }, () => new Promise<void>((end) => ends.push(end)));
  expect(await bulk.run({ namespace: 'b', tasks: 100 }, async () => ends.length)).toBe(2);
  ends[0]?.();
  await nextTurn();
  expect(ends).toHaveLength(3);
});

it.each([
  ['a', 100],
  ['b', 200],
])(
  'after a reconcile in namespace %s, a batch of 100 ms of a huge job in a ends after %i ms',
  async (active, ms) => {
    const clock = new VirtualClock();
    const bulk = new BulkWrites(clock);
    bulk.noteReconcile(active);
    bulk.noteReconcile('a');
    const startMs = clock.monotonicMs();
    const took = bulk
      .run({ namespace: 'a', tasks: 100_000 }, () => sleep(clock, 100))
      .then(() => clock.monotonicMs() - startMs);
    await clock.advance(1000);
    expect(await took).toBe(ms);
  },
);
