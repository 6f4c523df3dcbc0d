import { expect, test } from 'vitest';
import { ApiError } from '../../../../api/meta/api-error.ts';
import { KeyedLock } from '../../../../api/server/transactions/keyed-lock.ts';
import { VirtualClock } from '../../../../lib/clock.ts';

/** Returns a call that times out after two seconds. */
function silentCall(clock: VirtualClock): () => Promise<never> {
  return () =>
    new Promise((_resolve, reject) => {
      clock.after(2000, () => reject(new ApiError('Timeout', 'no answer')));
    });
}

test('queued writers of one object fail together when the store is unresponsive', async () => {
  const clock = new VirtualClock();
  const lock = new KeyedLock(clock);
  const writes = Array.from({ length: 10 }, () => lock.run('a', silentCall(clock)));
  const outcomes = Promise.allSettled(writes);
  await clock.advance(2000);
  const reasons = (await outcomes).map((outcome) => outcome.status === 'rejected' && outcome.reason.reason);
  expect(reasons).toEqual(['Timeout', ...Array.from({ length: 9 }, () => 'ServiceUnavailable')]);
  expect(await lock.run('a', async () => 'answered')).toBe('answered');
});

test('a recently queued writer still runs after the previous one has timed out', async () => {
  const clock = new VirtualClock();
  const lock = new KeyedLock(clock);
  const first = lock.run('a', silentCall(clock));
  first.catch(() => {});
  await clock.advance(1500);
  const second = lock.run('a', async () => 'answered');
  await clock.advance(500);
  await expect(first).rejects.toThrow('no answer');
  expect(await second).toBe('answered');
});
