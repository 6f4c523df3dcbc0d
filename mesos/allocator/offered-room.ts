/** What the allocator is told and what it answers. Pure. */
import { gpuMilli } from '../../api/kinds/tasks/devices.ts';
import type { ResourceAmounts } from '../../api/meta/quantity.ts';
import type { Range } from '../../client/mesos/messages.ts';
import type { NodeRoom } from '../node-room.ts';

/** Where it is, as its labels say, beside what it has. Its GPUs are among `total`. */
export interface OfferedNode extends NodeRoom {
  region?: string;
  zone?: string;
}

/** Room on a node for a framework. The object itself is the offer: it is what is given back. */
export interface OfferedRoom {
  readonly framework: string;
  readonly role: string;
  readonly node: string;
  readonly amounts: ResourceAmounts;
  readonly ports: readonly Range[];
}

export interface FrameworkTerms {
  roles: readonly string[];
  /** Of those, the ones it wants no offers for. */
  suppressedRoles?: readonly string[];
  /** In Mesos' words, such as GPU_RESOURCES. */
  capabilities?: readonly string[];
}

/** Of a queue, which is the role of the same name. */
export interface RoleTerms {
  name: string;
  weight: number;
  guaranteed: ResourceAmounts;
  /** The most that its jobs and frameworks may have together. */
  limit: ResourceAmounts;
  /** What it counts of them, as its status says. */
  used?: ResourceAmounts;
}

/** Those that Mesos has a name for; of the rest, such as pods, there only has to be enough. */
export const offeredResources: readonly string[] = ['cpu', 'memory', 'ephemeral-storage', gpuMilli];

/** Whether there is enough of each. */
export function covers(all: ResourceAmounts, part: ResourceAmounts): boolean {
  if (all === part) return true;
  for (const name in part) if (part[name]! > (all[name] ?? 0)) return false;
  return true;
}
