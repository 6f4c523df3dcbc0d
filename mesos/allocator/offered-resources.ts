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
 * Resources on a node that are offered to a framework. The allocator compares offers by object identity. To
 * return an offer, pass this same object to the allocator's `giveBack` method, not a copy.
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
  /** The Mesos roles for which the framework currently wants no offers. A subset of `roles`. */
  suppressedRoles?: readonly string[];
  /** Mesos capability names, such as GPU_RESOURCES. */
  capabilities?: readonly string[];
}

/**
 * The fair-share weight, guaranteed quota and resource limit of a Mesos role. They come from the Gantry Queue
 * that has the same name as the role.
 */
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
 * The resources that Mesos has a name for, and that therefore appear in offers. A task also needs other
 * resources on its node, such as `pods`, but offers do not list those.
 */
export const offeredResources: readonly string[] = ['cpu', 'memory', 'ephemeral-storage', gpuMilli];

/** Returns whether `all` has at least as much of every resource as `part`. */
export function covers(all: ResourceAmounts, part: ResourceAmounts): boolean {
  if (all === part) return true;
  for (const name in part) if (part[name]! > (all[name] ?? 0)) return false;
  return true;
}
