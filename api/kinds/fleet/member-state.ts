/** Names and pure functions for member clusters, which clients can use without loading the schemas. */
import { conditionOf } from '../../meta/conditions.ts';
import { formatLabelSelector, matchesLabels, requirementsOf } from '../../meta/label-selector.ts';
import type { MemberCluster } from './member-cluster.ts';
import type { Placement } from './placement.ts';

/** Label on objects in a member cluster, set by the hub. The UID of the hub's namespace kube-system. */
export const hubLabel = 'gantry.dev/hub';

/**
 * `GET /clusters?namespace=NS` returns `{ items: MemberSummary[] }`, and `GET /clusters/NAME/PATH` reads the API
 * path PATH in that member.
 */
export const clustersPath = '/clusters';

/** The details of a member cluster that are shown to the users of a namespace that may use the member. */
export interface MemberSummary {
  name: string;
  type?: MemberCluster['status']['type'];
  region?: string;
  namespaces: string[];
  /** Why the hub cannot use the member, such as `Unreachable`. Unset if it is ready. */
  notReadyReason?: string;
}

export function servesNamespace({ spec }: MemberCluster, namespace = ''): boolean {
  return spec.namespaces.includes(namespace);
}

export function notReadyReason({ status }: MemberCluster): string | undefined {
  const ready = conditionOf(status.conditions, 'Ready');
  return ready?.status === 'True' ? undefined : (ready?.reason ?? 'Pending');
}

/** Returns the constraint that a member violates, if any. The caller must also check `servesNamespace`. */
export function placementMismatch(
  { metadata, spec }: MemberCluster,
  { clusters, regions, selector, maxCost }: Placement,
): string | undefined {
  if (clusters && !clusters.includes(metadata.name)) return `not one of the clusters ${clusters.join(', ')}`;
  if (regions && !regions.some((region) => region === spec.region))
    return `not in region ${regions.join(' or ')}`;
  if (selector && !matchesLabels(requirementsOf(selector), metadata.labels))
    return `labels do not match ${formatLabelSelector(selector)}`;
  return maxCost !== undefined && spec.cost > maxCost
    ? `cost ${spec.cost} exceeds maxCost ${maxCost}`
    : undefined;
}
