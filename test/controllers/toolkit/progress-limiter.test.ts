import { expect, test } from 'vitest';
import { ProgressLimiter } from '../../../controllers/toolkit/progress-limiter.ts';
import { VirtualClock } from '../../../lib/clock.ts';

test('progress beyond a burst waits for at most 10 seconds, and a result never waits', async () => {
  const [limiter, clock] = [new ProgressLimiter(), new VirtualClock()];
  const delayOf = (index: number, isProgress = true): number =>
    limiter.postpone({ key: `job-${index}`, clock }, isProgress)?.requeueAfterMs ?? 0;
  const delays = Array.from({ length: 1000 }, (_, index) => delayOf(index));
  expect(delays.slice(48, 52)).toEqual([0, 0, 100, 200]);
  expect(Math.max(...delays)).toBe(10_000);
  expect(delayOf(998, false)).toBe(0);
  await clock.advance(9000);
  expect(delayOf(999)).toBe(1000);
  await clock.advance(1000);
  expect(delayOf(999)).toBe(0);
});

test('a busy namespace does not delay the progress of another', () => {
  const [limiter, clock] = [new ProgressLimiter(), new VirtualClock()];
  for (let index = 0; index < 100; index++) limiter.postpone({ key: `busy/job-${index}`, clock }, true);
  expect(limiter.postpone({ key: 'busy/web', clock }, true)).toBeDefined();
  expect(limiter.postpone({ key: 'quiet/web', clock }, true)).toBeUndefined();
});

test('a hold applies without a burst, and further progress does not extend it', async () => {
  const [limiter, context] = [new ProgressLimiter(1000), { key: 'web', clock: new VirtualClock() }];
  expect(limiter.postpone(context, true)).toEqual({ requeueAfterMs: 1000 });
  await context.clock.advance(600);
  expect(limiter.postpone(context, true)).toEqual({ requeueAfterMs: 400 });
  expect(limiter.postpone(context, false)).toBeUndefined();
});
