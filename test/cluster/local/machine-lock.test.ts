import { expect, it } from 'vitest';
import { withMachineLock } from '../../../cluster/local/machine-lock.ts';
import { systemClock } from '../../../lib/clock.ts';

it('the machine lock has one holder at a time and is released when a holder fails', async () => {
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
