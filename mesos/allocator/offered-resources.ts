/** The allocator's input and output types. */
import { gpuMilli } from '../../api/kinds/tasks/devices.ts';
import type { ResourceAmounts } from '../../api/meta/quantity.ts';
import type { Range } from '../../client/mesos/messages.ts';
import type { NodeResources } from '../node-resources.ts';

/**
 * A node's resources, together with the region and zone from the node's labels. The `total` field includes
 * the node's GPUs.
 */
export interface OfferedNode extends NodeResources {
  region?: string;
  zone?: string;
}

/**
 * Resources on a node that are offered to a framework. Offers are compared by identity, so pass this same
 * object to `giveBack`.
 */
export interface OfferedResources {
  readonly framework: string;
  readonly role: string;
  readonly node: string;
  readonly amounts: ResourceAmounts;
  readonly ports: readonly Range[];
}

export interface FrameworkOfferOptions {
  roles: readonly string[];
  /** The subset of `roles` for which the framework wants no offers. */
  suppressedRoles?: readonly string[];
  /** Mesos capability names, such as GPU_RESOURCES. */
  capabilities?: readonly string[];
}

/** The allocation policy of a queue. A queue corresponds to the Mesos role of the same name. */
export interface RolePolicy {
  name: string;
  weight: number;
  guaranteed: ResourceAmounts;
  /** The maximum resources that the queue's jobs and frameworks may use in total. */
  limit: ResourceAmounts;
  /** The total usage of the queue's jobs and frameworks, from the queue's status. */
  used?: ResourceAmounts;
}

/**
 * The resources that have a Mesos name and appear in offers. Other resources, such as `pods`, must be
 * available on the node but are not listed in offers.
 */
export const offeredResources: readonly string[] = ['cpu', 'memory', 'ephemeral-storage', gpuMilli];

/** Returns whether `all` has at least as much of every resource as `part`. */
export function covers(all: ResourceAmounts, part: ResourceAmounts): boolean {
  if (all === part) return true;
  for (const name in part) if (part[name]! > (all[name] ?? 0)) return false;
  return true;
}
