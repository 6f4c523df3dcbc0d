/** The responses about the member clusters of a hub. */
import type { MemberSummary } from '../../api/kinds/fleet/member-state.ts';
import type { Health } from '../../api/meta/health.ts';
import type { ResourceList } from '../../api/meta/quantity.ts';
import type { ObjectReference } from './kinds.ts';
import type { Progress } from './workloads.ts';

/** `GET /clusters?namespace=…` returns a list of these. */
export interface ClusterRow extends MemberSummary {
  /** Unset if the user may not list MemberClusters. */
  details?: {
    cost: number;
    message?: string;
    nodes?: number;
    allocatable?: ResourceList;
    requested?: ResourceList;
  };
}

export interface MemberWorkload extends Progress {
  namespace: string | undefined;
  name: string;
  kind: string;
  created: string | undefined;
  health: Health | undefined;
  /** The FleetDeployment at the hub that created the workload. */
  owner?: ObjectReference;
}

/** The response of `GET /clusters/NAME?namespace=…`. */
export interface MemberWorkloads {
  /** The workloads in the worst state come first. */
  rows: MemberWorkload[];
  /** Messages for the user about workloads that are missing from `rows`, for example for lack of permission. */
  notes: string[];
}
