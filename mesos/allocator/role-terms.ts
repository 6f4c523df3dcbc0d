/** What queues say of roles: how much of a node may go to one, and whether it has less than is guaranteed to it. Pure. */
import type { ResourceAmounts } from '../../api/meta/quantity.ts';
import { offeredResources, type RoleTerms } from './offered-room.ts';

/** Less than this of both is not worth an offer: 0.01 CPU and 32 MiB. */
const least: ResourceAmounts = { cpu: 10, memory: 32 * 1024 ** 2 };
/** Without any of these, no task runs. */
const essential = Object.keys(least);

/** Of `research/crawl` it is `research`: the parts of a queue share what it has. */
export function queueOf(role: string): string {
  const end = role.indexOf('/');
  return end < 0 ? role : role.slice(0, end);
}

/** Of what is left of a node, what can be offered; undefined when it is too little. */
export function offerable(left: ResourceAmounts): ResourceAmounts | undefined {
  if ((left['pods'] ?? 1) < 1) return undefined;
  const amounts: ResourceAmounts = {};
  for (const name of offeredResources) if ((left[name] ?? 0) > 0) amounts[name] = left[name]!;
  return isWorthIt(amounts) ? amounts : undefined;
}

/** As much of it as the limit leaves to somebody who has so much; undefined when that is too little. */
export function withinLimit(
  amounts: ResourceAmounts,
  { limit }: RoleTerms,
  used: ResourceAmounts,
): ResourceAmounts | undefined {
  let within = amounts;
  for (const name in limit) {
    const room = limit[name]! - (used[name] ?? 0);
    if (room <= 0 && (essential.includes(name) || !offeredResources.includes(name))) return undefined;
    if ((amounts[name] ?? 0) > room) within = { ...within, [name]: Math.max(0, room) };
  }
  return within === amounts || isWorthIt(within) ? within : undefined;
}

/** Whether a task more could still be one that is guaranteed: when one resource is used up, none can. */
export function isBelowGuarantee({ guaranteed }: RoleTerms, used: ResourceAmounts): boolean {
  const names = Object.keys(guaranteed);
  return names.length > 0 && names.every((name) => (used[name] ?? 0) < guaranteed[name]!);
}

function isWorthIt(amounts: ResourceAmounts): boolean {
  return essential.some((name) => (amounts[name] ?? 0) >= least[name]!);
}
