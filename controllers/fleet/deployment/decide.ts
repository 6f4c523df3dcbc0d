/** Decides what each cluster of a FleetDeployment should run. Pure functions. */
import type { FleetDeployment } from '../../../api/kinds/resources.ts';
import type { ClusterStatus } from '../../../api/kinds/workloads/fleet-deployment.ts';
import type { NextDeadline } from '../../../lib/next-deadline.ts';
import { type Outage, outageOf } from './failover.ts';
import { appliedHashOf, templateHashOf } from './member-objects.ts';
import type { Observation } from './observe.ts';
import { currentRollout, hasReached } from './rollout.ts';
import { assignReplicas, type Holder } from './shares.ts';

export interface ClusterPlan extends Observation {
  /** The cluster's entry in the stored status. */
  before: ClusterStatus | undefined;
  outage: Outage | undefined;
  /** The cluster's weight in `spec.clusters`. Unset if the FleetDeployment is being removed from the cluster. */
  weight: number | undefined;
  /** Whether the rollout has reached the cluster. Until then, its Deployment is scaled but keeps its template. */
  isReached: boolean;
  /** Whether the cluster's Deployment matches the current template. `hasService` says the same of its Service. */
  hasTemplate: boolean;
  hasService: boolean;
  replicas: number;
}

export function planClusters(
  fleet: FleetDeployment,
  observations: readonly Observation[],
  time: NextDeadline,
): ClusterPlan[] {
  const { metadata, spec, status } = fleet;
  const isDeleted = metadata.deletionTimestamp !== undefined;
  const hash = templateHashOf(fleet);
  const rollout = currentRollout(fleet, hash);
  const isHubIsolated = observations.every(({ member }) => !member);
  const plans = observations.map((seen): Omit<ClusterPlan, 'replicas'> => {
    const before = status.clusters?.find(({ name }) => name === seen.name);
    const weight = isDeleted ? undefined : spec.clusters.find(({ name }) => name === seen.name)?.weight;
    return {
      ...seen,
      before,
      weight,
      outage: outageOf(fleet, { before, isReachable: !seen.down, isHubIsolated }, time),
      isReached: weight !== undefined && hasReached(rollout, seen),
      hasTemplate: appliedHashOf(seen.deployment) === hash,
      hasService: spec.service ? appliedHashOf(seen.service) === hash : !seen.service,
    };
  });
  const replicas = assignReplicas(isDeleted ? 0 : spec.replicas, plans.map(holderOf));
  return plans.map((plan, index) => ({ ...plan, replicas: replicas[index]! }));
}

function holderOf({
  weight = 0,
  blocked,
  down,
  outage,
  deployment,
  isReached,
}: Omit<ClusterPlan, 'replicas'>): Holder {
  if (down) return { weight: outage?.state === 'Lost' ? 0 : weight, current: 0, available: 0 };
  // The hub does not store the old template, so a cluster without a Deployment has to wait for the rollout.
  const canRun = !blocked && (deployment || isReached);
  const current = deployment?.spec.replicas ?? 0;
  // A cluster that has just returned may still report the pods that it had before the outage.
  const available = outage ? 0 : Math.min(current, deployment?.status.availableReplicas ?? 0);
  return { weight: canRun ? weight : 0, current, available };
}
