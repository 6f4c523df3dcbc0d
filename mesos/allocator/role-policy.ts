/**
 * Pure functions that apply queue policy to Mesos roles: how much of a node a role may be offered, and
 * whether the role is below its guarantee.
 */
import type { ResourceAmounts } from '../../api/meta/quantity.ts';
import { offeredResources, type RolePolicy } from './offered-resources.ts';

/** The minimum offer size. An offer needs at least 0.01 CPU or 32 MiB of memory. */
const least: ResourceAmounts = { cpu: 10, memory: 32 * 1024 ** 2 };
/** The names of the resources that every task needs: CPU and memory. */
const essential = Object.keys(least);

/**
 * Returns the name of the queue that a Mesos role uses, which is the role's first path segment. For example,
 * the roles `research` and `research/crawl` share the resources of the queue `research`.
 */
export function queueOf(role: string): string {
  const end = role.indexOf('/');
  return end < 0 ? role : role.slice(0, end);
}

/**
 * Returns the part of a node's remaining resources that can be offered to frameworks. Returns undefined if
 * that part is too small for an offer.
 */
export function offerable(left: ResourceAmounts): ResourceAmounts | undefined {
  if ((left['pods'] ?? 1) < 1) return undefined;
  const amounts: ResourceAmounts = {};
  for (const name of offeredResources) if ((left[name] ?? 0) > 0) amounts[name] = left[name]!;
  return meetsMinimum(amounts) ? amounts : undefined;
}

/**
 * Reduces `amounts` so that an offer of these resources keeps the queue within its limit. `used` is the
 * queue's current usage. Returns undefined if the reduced amounts are too small to offer.
 */
export function withinLimit(
  amounts: ResourceAmounts,
  { limit }: RolePolicy,
  used: ResourceAmounts,
): ResourceAmounts | undefined {
  let within = amounts;
  for (const name in limit) {
    const headroom = limit[name]! - (used[name] ?? 0);
    if (headroom <= 0 && (essential.includes(name) || !offeredResources.includes(name))) return undefined;
    if ((amounts[name] ?? 0) > headroom) within = { ...within, [name]: Math.max(0, headroom) };
  }
  return within === amounts || meetsMinimum(within) ? within : undefined;
}

/**
 * Returns whether the queue uses less than its guaranteed quota of every guaranteed resource. Returns false
 * if the queue has no guarantee.
 */
export function isBelowGuarantee({ guaranteed }: RolePolicy, used: ResourceAmounts): boolean {
  const names = Object.keys(guaranteed);
  return names.length > 0 && names.every((name) => (used[name] ?? 0) < guaranteed[name]!);
}

function meetsMinimum(amounts: ResourceAmounts): boolean {
  return essential.some((name) => (amounts[name] ?? 0) >= least[name]!);
}
