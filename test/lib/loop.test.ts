/** When the iterations of aligned loops start. */
import { expect, test } from 'vitest';
import { sleep, VirtualClock } from '../../lib/clock.ts';
import { silentLogger as logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';

class MachineClock extends VirtualClock {
  machineMs(): number {
    return this.monotonicMs();
  }
}

/** Returns the first five start times of a step that takes 10 ms. */
async function starts(intervalMs: number, isAligned: boolean): Promise<number[]> {
  const clock = new MachineClock(1300);
  const times: number[] = [];
  const step = (signal: AbortSignal): Promise<void> => {
    times.push(clock.monotonicMs());
    return sleep(clock, 10, signal);
  };
  const loop = new Loop({ name: 'test', step, intervalMs, isAligned, clock, logger }).start();
  await clock.advance(5 * intervalMs);
  await loop.stop();
  return times.slice(0, 5);
}

test('aligned loops move to common seconds, and never pause for longer than their interval', async () => {
  expect(await starts(1000, true)).toEqual([1300, 2060, 3000, 4000, 5000]);
  expect(await starts(2000, true)).toEqual([1300, 2810, 4320, 6000, 8000]);
});

test('other loops, and pauses with jitter, keep their length', async () => {
  expect(await starts(1000, false)).toEqual([1300, 2310, 3320, 4330, 5340]);
  expect(await starts(1100, true)).toEqual([1300, 2410, 3520, 4630, 5740]);
});
