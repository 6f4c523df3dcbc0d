/** Decides which regions may receive the current template of a FleetDeployment. Pure functions. */
import type { ClusterStatus, FleetDeployment } from '../../../api/kinds/workloads/fleet-deployment.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import type { NextDeadline } from '../../../lib/next-deadline.ts';

export type Rollout = NonNullable<FleetDeployment['status']['rollout']>;

/** Returns undefined if all regions may have the template: it is the first one, or the last that reached them all. */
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
 * Returns whether the rollout has to wait for the cluster. An outage must not prevent releases, but a cluster
 * that was lost after it received the template may have been lost because of it.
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
  /** The clusters of the spec, in order. */
  clusters: readonly ClusterStatus[];
  pauseSeconds: number;
  time: NextDeadline;
}

/** Adds the next region once all earlier ones have been healthy for the pause. Returns undefined when complete. */
export function advance(rollout: Rollout, { clusters, pauseSeconds, time }: Progress): Rollout | undefined {
  const { templateHash, regions, healthySince = timestamp(time.nowMs) } = rollout;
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
