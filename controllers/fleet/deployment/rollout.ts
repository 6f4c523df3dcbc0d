/** Decides which regions may receive the current template of a FleetDeployment. Pure functions. */
import type { ClusterStatus, FleetDeployment } from '../../../api/kinds/workloads/fleet-deployment.ts';
import type { NextDeadline } from '../../../lib/next-deadline.ts';
import { waitStart } from '../../toolkit/wait-start.ts';

export type Rollout = NonNullable<FleetDeployment['status']['rollout']>;

/** Returns the rollout in progress. The first template needs none, nor does the last one that reached all regions. */
export function currentRollout({ status }: FleetDeployment, templateHash: string): Rollout | undefined {
  if ((status.stableTemplateHash ?? templateHash) === templateHash) return undefined;
  return status.rollout?.templateHash === templateHash ? status.rollout : { templateHash, regions: [] };
}

/** A cluster without a region is a region of its own. */
const regionOf = ({ name, region }: Pick<ClusterStatus, 'name' | 'region'>): string => region ?? name;

export function hasReached(
  rollout: Rollout | undefined,
  cluster: Pick<ClusterStatus, 'name' | 'region'>,
): boolean {
  return rollout?.regions.includes(regionOf(cluster)) ?? true;
}

/**
 * Returns whether the rollout has to wait for the cluster. Lost clusters are skipped, so that an outage does not
 * prevent releases. The exception is a cluster that received the template, which may have caused the outage.
 */
export function takesPart({ state, templateHash }: ClusterStatus, rollout: Rollout | undefined): boolean {
  if (state === 'Lost') return rollout !== undefined && templateHash === rollout.templateHash;
  return state !== 'Blocked';
}

/**
 * Records in a cluster's status which template it is about to receive. This is stored first, because the hub
 * may lose contact with the cluster right after sending the template.
 */
export function withIntendedTemplate(cluster: ClusterStatus, rollout: Rollout | undefined): ClusterStatus {
  const isUpdating = cluster.state === 'Waiting' || cluster.state === 'Updating';
  return rollout && isUpdating && hasReached(rollout, cluster)
    ? { ...cluster, templateHash: rollout.templateHash }
    : cluster;
}

interface Progress {
  /** The statuses of the clusters in `spec.clusters`, in that order. */
  clusters: readonly ClusterStatus[];
  pauseSeconds: number;
  time: NextDeadline;
}

/** Adds the next region once all earlier ones have been healthy for the pause. Returns undefined when complete. */
export function advance(rollout: Rollout, { clusters, pauseSeconds, time }: Progress): Rollout | undefined {
  const { templateHash, regions } = rollout;
  const healthySince = waitStart(rollout.healthySince, time.nowMs);
  const involved = clusters.filter((cluster) => takesPart(cluster, rollout));
  const reached = involved.filter((cluster) => hasReached(rollout, cluster));
  if (involved.length === 0 || reached.some(({ state }) => state !== 'Ready'))
    return { templateHash, regions };
  const next = involved.find((cluster) => !hasReached(rollout, cluster));
  if (!next) return undefined;
  return reached.length === 0 || time.hasPassed(Date.parse(healthySince) + pauseSeconds * 1000)
    ? { templateHash, regions: [...regions, regionOf(next)] }
    : { templateHash, regions, healthySince };
}
