import { readFile, writeFile } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { until } from '../../../client/testing/until.ts';
import { onClock } from '../../../cluster/testing/test-cluster.ts';
import { sleep, systemClock, VirtualClock } from '../../../lib/clock.ts';

/** Stands for I/O that is still pending when `virtualMs` have passed on the clock. */
async function slowIo(clock: VirtualClock, virtualMs: number): Promise<void> {
  await sleep(clock, virtualMs);
  await sleep(systemClock, 30);
}

it('until waits for pending I/O at its limit, without advancing the clock further', async () => {
  const clock = new VirtualClock(0);
  let isDone = false;
  void slowIo(clock, 100).then(() => (isDone = true));
  await until(clock, () => isDone, { limitMs: 100 });
  expect(clock.now()).toBe(100);
});

it('onClock finishes work that needs the clock again after slow I/O', async () => {
  const clock = new VirtualClock(0);
  const work = slowIo(clock, 60_000).then(() => sleep(clock, 50));
  await expect(
    onClock(
      clock,
      work.then(() => 'done'),
    ),
  ).resolves.toBe('done');
});

it('onClock does not advance the clock while work reads or writes files', async () => {
  const clock = new VirtualClock(0);
  const work = async (): Promise<number> => {
    for (let count = 0; count < 5; count++)
      await writeFile('/dev/null', await readFile(import.meta.filename));
    return clock.now();
  };
  expect(await onClock(clock, work())).toBe(0);
});
