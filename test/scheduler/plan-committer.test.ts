/** The scheduler sends fewer plans while the API server is slow to answer them. */
import { expect, it } from 'vitest';
import type { Client } from '../../client/client.ts';
import { sleep, VirtualClock } from '../../lib/clock.ts';
import type { Placed } from '../../scheduler/batch.ts';
import { PlanCommitter } from '../../scheduler/plan-committer.ts';

it.each([
  { responseMs: 1, readyMs: 10 },
  { responseMs: 40, readyMs: 40 },
  { responseMs: 500, readyMs: 100 },
])('the next plan waits $readyMs ms if a response takes $responseMs ms', async ({ responseMs, readyMs }) => {
  const clock = new VirtualClock();
  const commit: Client['commit'] = () => sleep(clock, responseMs).then(() => [undefined]);
  const committer = new PlanCommitter({
    client: { commit } as Client,
    clock,
    metrics: { plans: 0, bound: 0, conflicts: 0, thrownAway: 0, evicted: 0 },
    listener: { onBound() {}, onBindFailed() {}, onEvicted() {}, onEvictionFailed() {} },
  });
  const startMs = clock.monotonicMs();
  committer.commit([{ queued: { task: { key: 'default/web', uid: '1' } }, node: 'a' } as Placed], []);
  const waited = committer.whenReady().then(() => clock.monotonicMs() - startMs);
  await clock.advance(1000);
  expect(await waited).toBe(readyMs);
});
