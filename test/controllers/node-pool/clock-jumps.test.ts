import { expect, it } from 'vitest';
import type { NodePool } from '../../../api/kinds/resources.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import { ClockJumps } from '../../../controllers/node-pool/clock-jumps.ts';
import { VirtualClock } from '../../../lib/clock.ts';

const dayMs = 86_400_000;

/** A machine is awaited from now on, and the provider is asked again in a minute. */
function poolAt(nowMs: number): NodePool {
  const retryTime = timestamp(nowMs + 60_000);
  const machines = [{ id: 'a', phase: 'Arriving', since: timestamp(nowMs), retryTime }];
  return { metadata: { name: 'big' }, status: { machines, retryTime } } as NodePool;
}

it.each([-1, 1])(
  'a machine is awaited, and a provider left alone, as long as without a jump of %i days',
  async (days) => {
    const [jumps, clock] = [new ClockJumps(), new VirtualClock()];
    const pool = poolAt(clock.now());
    jumps.follow(pool, clock).kept();
    await clock.advance(20_000);
    expect(jumps.follow(pool, clock).pool).toEqual(pool);
    clock.jump(days * dayMs);
    const moved = poolAt(clock.now() - 20_000);
    // The first write of it fails.
    expect(jumps.follow(pool, clock).pool).toEqual(moved);
    const second = jumps.follow(pool, clock);
    expect(second.pool).toEqual(moved);
    second.kept();
    expect(jumps.follow(moved, clock).pool).toEqual(moved);
  },
);

it('a clock that was set back while no controller ran holds nothing up for more than the longest pause', () => {
  const clock = new VirtualClock();
  const { status } = new ClockJumps().follow(poolAt(clock.now() + dayMs), clock).pool;
  const retryTime = timestamp(clock.now() + 300_000);
  expect(status).toMatchObject({ retryTime, machines: [{ since: timestamp(clock.now()), retryTime }] });
});
