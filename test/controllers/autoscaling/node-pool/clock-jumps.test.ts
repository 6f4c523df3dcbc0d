import { expect, it } from 'vitest';
import type { NodePool } from '../../../../api/kinds/resources.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import { ClockJumps } from '../../../../controllers/autoscaling/node-pool/clock-jumps.ts';
import { VirtualClock } from '../../../../lib/clock.ts';

const dayMs = 86_400_000;

/** Returns a pool that starts waiting for a machine at `nowMs` and retries its provider a minute later. */
function poolAt(nowMs: number): NodePool {
  const retryTime = timestamp(nowMs + 60_000);
  const machines = [{ id: 'a', phase: 'Arriving', since: timestamp(nowMs), retryTime }];
  return { metadata: { name: 'big' }, status: { machines, retryTime } } as NodePool;
}

it.each([-1, 1])(
  'a clock jump of %i days changes neither the wait for a machine nor the provider backoff',
  async (days) => {
    const [jumps, clock] = [new ClockJumps(), new VirtualClock()];
    const pool = poolAt(clock.now());
    jumps.follow(pool, clock).kept();
    await clock.advance(20_000);
    expect(jumps.follow(pool, clock).pool).toEqual(pool);
    clock.jump(days * dayMs);
    const moved = poolAt(clock.now() - 20_000);
    // Simulate a failure of the first status write by not calling `kept`.
    expect(jumps.follow(pool, clock).pool).toEqual(moved);
    const second = jumps.follow(pool, clock);
    expect(second.pool).toEqual(moved);
    second.kept();
    expect(jumps.follow(moved, clock).pool).toEqual(moved);
  },
);

it('a clock that was set back while no controller ran delays retries by at most the maximum backoff', () => {
  const clock = new VirtualClock();
  const { status } = new ClockJumps().follow(poolAt(clock.now() + dayMs), clock).pool;
  const retryTime = timestamp(clock.now() + 300_000);
  expect(status).toMatchObject({ retryTime, machines: [{ since: timestamp(clock.now()), retryTime }] });
});
