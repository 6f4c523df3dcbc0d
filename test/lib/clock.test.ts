/** Tests waiting with a time limit. */
import { expect, it } from 'vitest';
import { VirtualClock, waitAtMost } from '../../lib/clock.ts';

it('waitAtMost ends with the work or at the limit, and leaves no timer', async () => {
  const clock = new VirtualClock();
  await waitAtMost(clock, 5000, Promise.resolve());
  expect(clock.pendingTimers).toBe(0);
  const waiting = waitAtMost(clock, 5000, new Promise(() => {}));
  await clock.advance(5000);
  await expect(waiting).resolves.toBeUndefined();
});
