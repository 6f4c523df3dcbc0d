import { expect, it } from 'vitest';
import { VirtualClock } from '../../lib/clock.ts';
import { pollPause } from '../../lib/poll-pause.ts';

it.each([
  [0, 40],
  [10_000, 500],
  [600_000, 2000],
])('after a wait of %i ms, the pause takes %i ms', async (waitedMs, expectedMs) => {
  const clock = new VirtualClock();
  const pause = pollPause(clock, 40);
  await clock.advance(waitedMs);
  const startMs = clock.monotonicMs();
  const pausedMs = pause().then(() => clock.monotonicMs() - startMs);
  await clock.advance(60_000);
  expect(await pausedMs).toBe(expectedMs);
});
