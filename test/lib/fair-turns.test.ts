import { expect, it } from 'vitest';
import { VirtualClock } from '../../lib/clock.ts';
import { FairTurns } from '../../lib/fair-turns.ts';
import { nextTurn } from '../../lib/in-turns.ts';

/** Work advances the time that the turns measure, while pauses wait for the virtual clock. */
function setUp() {
  const clock = new VirtualClock();
  let busyMs = 0;
  const turns = new FairTurns({
    monotonicMs: () => busyMs,
    after: (ms, callback) => clock.after(ms, callback),
  });
  const done: string[] = [];
  const work = async (tenant: string, ms: number): Promise<void> => {
    await turns.take(tenant);
    await Promise.resolve();
    busyMs += ms;
    done.push(tenant);
  };
  return { clock, done, work };
}

it('tenants take turns, however many callers each has', async () => {
  const { done, work } = setUp();
  await Promise.all(['a', 'a', 'a', 'a', 'b', 'c', 'b'].map((tenant) => work(tenant, 1)));
  expect(done.join('')).toBe('abcabaa');
});

it('a tenant pauses for as long as its long turn took, and others go on meanwhile', async () => {
  const { clock, done, work } = setUp();
  const slow = [work('slow', 300), work('slow', 300)];
  for (let step = 0; step < 5; step++) await work('quick', 1);
  await clock.advance(299);
  expect(done).toEqual(['slow', ...Array(5).fill('quick')]);
  await clock.advance(1);
  await Promise.all(slow);
  expect(done.at(-1)).toBe('slow');
});

it('a second expensive tenant pauses longer, so that the two do not fill the whole time', async () => {
  const { clock, done, work } = setUp();
  await Promise.all([work('a', 300), work('b', 100)]);
  await nextTurn();
  const again = work('b', 1);
  await clock.advance(299);
  expect(done).toEqual(['a', 'b']);
  await clock.advance(1);
  await again;
  expect(done).toEqual(['a', 'b', 'b']);
});

it('many short turns let the event loop run', async () => {
  const { done, work } = setUp();
  const all = Promise.all(Array.from({ length: 100 }, () => work('a', 5)));
  await nextTurn();
  expect(done.length).toBeLessThan(10);
  await all;
});
