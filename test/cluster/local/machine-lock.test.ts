import { expect, it } from 'vitest';
import { withMachineLock } from '../../../cluster/local/machine-lock.ts';
import { systemClock } from '../../../lib/clock.ts';

it('of all who want the machine at once, one has it at a time, also after one that failed', async () => {
  let holders = 0;
  const seen: number[] = [];
  const hold = (isFailing: boolean): Promise<void> =>
    withMachineLock(systemClock, async () => {
      seen.push(++holders);
      await new Promise(setImmediate);
      holders--;
      if (isFailing) throw new Error('as planned');
    });
  const ends = await Promise.allSettled([hold(true), hold(false), hold(true), hold(false)]);
  expect(seen).toEqual([1, 1, 1, 1]);
  expect(ends.map(({ status }) => status)).toEqual(['rejected', 'fulfilled', 'rejected', 'fulfilled']);
});
