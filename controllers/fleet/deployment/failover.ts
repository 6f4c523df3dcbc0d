/** Decides when a cluster counts as lost, and when it has recovered. Pure. */
import type { ClusterStatus, FleetDeployment } from '../../../api/kinds/workloads/fleet-deployment.ts';
import type { NextDeadline } from '../../../lib/next-deadline.ts';
import { waitStart } from '../../toolkit/wait-start.ts';

export interface Outage {
  state: 'Unreachable' | 'Lost' | 'Recovering';
  since?: string;
}

interface Contact {
  before: ClusterStatus | undefined;
  isReachable: boolean;
  /** Whether the hub reaches none of the FleetDeployment's clusters. */
  isHubIsolated: boolean;
}

export function outageOf(
  { spec }: FleetDeployment,
  { before, isReachable, isHubIsolated }: Contact,
  time: NextDeadline,
): Outage | undefined {
  const lasting = (state: Outage['state'], seconds: number): Outage | undefined => {
    const since = waitStart(before?.state === state ? before.since : undefined, time.nowMs);
    return time.hasPassed(Date.parse(since) + seconds * 1000) ? undefined : { state, since };
  };
  const wasLost = before?.state === 'Lost' || before?.state === 'Recovering';
  if (isReachable) return wasLost ? lasting('Recovering', spec.failbackSeconds) : undefined;
  if (wasLost) return { state: 'Lost' };
  // Do not fail over while the hub reaches no cluster. Otherwise the first cluster to respond again would
  // receive the replicas of all others.
  if (isHubIsolated) return { state: 'Unreachable' };
  return lasting('Unreachable', spec.failoverSeconds) ?? { state: 'Lost' };
}
