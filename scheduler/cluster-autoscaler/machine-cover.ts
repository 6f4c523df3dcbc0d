/**
 * Which machines would hold a demand at the least cost, by sums alone: an estimate that the scheduler's core then
 * proves (growth.ts). Tasks that are alike are one demand, so that ten thousand of them cost no more than one.
 */
import type { ResourceAmounts } from '../../api/meta/quantity.ts';

/** Machines of one kind. */
export interface MachineKind {
  /** What one of them has. */
  room: ResourceAmounts;
  /** In any unit, above 0; the same for all kinds. */
  cost: number;
  atMost: number;
}

export interface Demand {
  requests: ResourceAmounts;
  count: number;
  /** At most so many on one machine. */
  perMachine: number;
  /** Numbers of the kinds that would take one. */
  kinds: readonly number[];
}

interface Sized extends Demand {
  /** As pairs, which are walked through often. */
  amounts: readonly (readonly [resource: string, amount: number])[];
  /** What one costs where it is cheapest, as a share of a machine. */
  worth: number;
  allowed: ReadonlySet<number>;
}

interface Fill {
  kind: number;
  /** How many of which demands are on one machine. */
  counts: readonly (readonly [demand: number, count: number])[];
  /** Worth on the machine for each unit of its cost. */
  yield: number;
}

export interface Cover {
  /** How many of each kind. */
  machines: number[];
  cost: number;
  /** Tasks that they leave out, as there may be no more of them. */
  left: number;
}

/** What no kind can take is of no account. */
export function coverOf(kinds: readonly MachineKind[], demands: readonly Demand[]): Cover {
  const sized = demands
    .map((demand) => ({
      ...demand,
      allowed: new Set(demand.kinds),
      amounts: Object.entries(demand.requests),
      worth: Math.min(...demand.kinds.map((kind) => kinds[kind]!.cost * shareOf(demand, kinds[kind]!))),
    }))
    .filter(({ worth }) => Number.isFinite(worth))
    .sort((left, right) => right.worth - left.worth);
  const all = kinds.map((_, kind) => kind);
  const left = sized.map(({ count }) => count);
  const alone = all
    .map((kind) => fillOf(kinds[kind]!, { kind, demands: sized, left }))
    .sort((one, other) => other.yield - one.yield)
    .slice(0, mostAlone)
    .map(({ kind }) => [kind]);
  const covers = [all, ...alone].map((choice) => cover(kinds, sized, choice));
  return covers.reduce((best, one) => (isBetter(one, best) ? one : best));
}

/** Kinds that are tried without the others: taking the fullest first may end with one too many. */
const mostAlone = 8;

export function isBetter(one: Cover, other: Cover): boolean {
  return one.left < other.left || (one.left === other.left && one.cost < other.cost);
}

/** Of a machine, by what it needs most; infinite when it is too small. */
function shareOf({ requests }: Demand, { room }: MachineKind): number {
  let share = 0;
  for (const resource in requests) {
    const part = (requests[resource] ?? 0) / (room[resource] ?? 0);
    share = Math.max(share, part > 1 || Number.isNaN(part) ? Number.POSITIVE_INFINITY : part);
  }
  return share;
}

/** The fullest for its cost comes first, as often as it can be filled alike. */
function cover(kinds: readonly MachineKind[], demands: readonly Sized[], choice: readonly number[]): Cover {
  const machines = kinds.map(() => 0);
  const left = demands.map(({ count }) => count);
  let cost = 0;
  const fills = new Map<number, Fill>();
  const fillWith = (kind: number): Fill => {
    const known = fills.get(kind);
    // It was as full as it gets of each: with as many left it is filled alike.
    if (known?.counts.every(([at, count]) => left[at]! >= count)) return known;
    const fill = fillOf(kinds[kind]!, { kind, demands, left });
    fills.set(kind, fill);
    return fill;
  };
  for (;;) {
    let best: Fill | undefined;
    for (const kind of choice) {
      if (machines[kind]! >= kinds[kind]!.atMost) continue;
      const fill = fillWith(kind);
      if (fill.yield > (best?.yield ?? 0)) best = fill;
    }
    if (!best) break;
    const { kind, counts } = best;
    let copies = kinds[kind]!.atMost - machines[kind]!;
    for (const [at, count] of counts) copies = Math.min(copies, Math.floor(left[at]! / count));
    for (const [at, count] of counts) left[at]! -= copies * count;
    machines[kind]! += copies;
    cost += copies * kinds[kind]!.cost;
  }
  return { machines, cost, left: left.reduce((sum, count) => sum + count, 0) };
}

/** Large ones first. */
function fillOf(
  { room, cost }: MachineKind,
  { kind, demands, left }: { kind: number; demands: readonly Sized[]; left: readonly number[] },
): Fill {
  const free = { ...room };
  let worth = 0;
  const counts: [number, number][] = [];
  for (let at = 0; at < demands.length; at++) {
    const { allowed, perMachine, amounts, worth: each } = demands[at]!;
    if (left[at] === 0 || !allowed.has(kind)) continue;
    let count = Math.min(left[at]!, perMachine);
    for (const [resource, amount] of amounts)
      count = Math.min(count, Math.floor((free[resource] ?? 0) / amount));
    if (count <= 0) continue;
    for (const [resource, amount] of amounts) free[resource] = (free[resource] ?? 0) - count * amount;
    worth += count * each;
    counts.push([at, count]);
  }
  return { kind, counts, yield: worth / cost };
}
