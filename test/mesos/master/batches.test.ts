import { expect, it } from 'vitest';
import { Batches } from '../../../mesos/master/batches.ts';

it('items added while a batch is in flight form the next batch, in order and within the size limit', async () => {
  const runs: { items: readonly number[]; end: () => void }[] = [];
  const run = (items: readonly number[]) =>
    new Promise<void>((end) => {
      runs.push({ items, end });
    });
  const batches = new Batches<number>({ run, inFlight: 1, size: 3 });
  const done: number[] = [];
  const all = [1, 2, 3, 4, 5].map((item) => batches.add(item).then(() => done.push(item)));
  await Promise.resolve();
  expect(runs.map(({ items }) => items)).toEqual([[1, 2, 3]]);
  all.push(batches.add(6).then(() => done.push(6)));
  runs[0]?.end();
  await Promise.all(all.slice(0, 3));
  expect(done).toEqual([1, 2, 3]);
  expect(runs.at(-1)?.items).toEqual([4, 5, 6]);
  runs.at(-1)?.end();
  await Promise.all(all);
});

it('items added together stay in one batch if they fit', async () => {
  const runs: (readonly number[])[] = [];
  const batches = new Batches<number>({
    run: async (items) => void runs.push(items),
    inFlight: 1,
    size: 3,
  });
  await Promise.all([
    batches.add(1, 2),
    batches.add(3, 4),
    batches.add(5),
    batches.add(6, 7, 8, 9),
    batches.add(),
  ]);
  expect(runs).toEqual([[1, 2], [3, 4, 5], [6, 7, 8], [9]]);
});
