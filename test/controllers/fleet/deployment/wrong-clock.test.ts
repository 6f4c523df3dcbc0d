import { expect, test } from 'vitest';
import type { ClusterStatus, FleetDeployment } from '../../../../api/kinds/workloads/fleet-deployment.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import { outageOf } from '../../../../controllers/fleet/deployment/failover.ts';
import { advance } from '../../../../controllers/fleet/deployment/rollout.ts';
import { NextDeadline } from '../../../../lib/next-deadline.ts';

const nowMs = Date.UTC(2030, 0, 1);
const inAnHour = timestamp(nowMs + 3_600_000);

test.each([
  ['Unreachable', false, 60_000],
  ['Recovering', true, 120_000],
] as const)(
  'the state %s starts again if a clock that was ahead recorded it',
  (state, isReachable, waitMs) => {
    const deployment = { spec: { failoverSeconds: 60, failbackSeconds: 120 } } as FleetDeployment;
    const before = { name: 'east', state, since: inAnHour } as ClusterStatus;
    const time = new NextDeadline(nowMs);
    const outage = outageOf(deployment, { before, isReachable, isHubIsolated: false }, time);
    expect(outage).toEqual({ state, since: timestamp(nowMs) });
    expect(time.ms).toBe(nowMs + waitMs);
  },
);

test('the pause between regions starts again if a clock that was ahead recorded it', () => {
  const clusters = [
    { name: 'east', state: 'Ready' },
    { name: 'west', state: 'Waiting' },
  ] as ClusterStatus[];
  const rollout = { templateHash: 'v2', regions: ['east'], healthySince: inAnHour };
  const time = new NextDeadline(nowMs);
  expect(advance(rollout, { clusters, pauseSeconds: 30, time })).toEqual({
    ...rollout,
    healthySince: timestamp(nowMs),
  });
  expect(time.ms).toBe(nowMs + 30_000);
});
