/**
 * The cgroup of a node's builds, which lies beside that of its other tasks (design 0127). Inside it, no weight could be
 * lower than that of a service without requests, or count against the other nodes of a local cluster.
 */
import { undefinedIfCode } from '../../lib/errors.ts';
import type { Cgroups, GroupLimits, GroupUsage } from './control-groups.ts';

/** How much the other tasks outweigh the builds. The builds are not idle, so that they finish on a busy node too. */
const weightRatio = 20;
const minMemoryBytes = 256 * 1024 ** 2;

/** No node's name has an underscore. */
export const buildCgroupOf = (cgroupParent: string): string => `${cgroupParent}_builds`;

/** Creates the cgroup, and gives it the memory that the other tasks now leave of `limits`, which are those of all tasks. */
export async function prepareBuildCgroup(
  cgroups: Cgroups,
  cgroupParent: string,
  limits: GroupLimits,
): Promise<void> {
  const path = buildCgroupOf(cgroupParent);
  const own = { ...limits, cpuShares: Math.max(2, Math.floor(limits.cpuShares / weightRatio)) };
  if (own.memoryBytes !== undefined)
    own.memoryBytes = Math.max(minMemoryBytes, own.memoryBytes - cgroups.usage(cgroupParent).rssBytes);
  await cgroups.createBelow(path);
  // Running builds use more than the new limit. They keep the old one, and eviction deals with the shortage.
  await cgroups.limit(path, own).catch(undefinedIfCode('EBUSY'));
}

/** Returns the usage of a node's tasks, including its builds. */
export function usageOfAllTasks(cgroups: Pick<Cgroups, 'usage'>, cgroupParent: string): GroupUsage {
  const [total, builds] = [{ ...cgroups.usage(cgroupParent) }, cgroups.usage(buildCgroupOf(cgroupParent))];
  for (const [name, value] of Object.entries(total) as [keyof GroupUsage, number][])
    total[name] = value + (builds[name] ?? 0);
  return total;
}
