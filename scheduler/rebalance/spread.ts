/**
 * The `spread` rebalancing objective: spreads a service's tasks over the available nodes and zones, for
 * example after a node failure has concentrated them.
 */
import { hostnameLabel } from '../../api/kinds/names.ts';
import { zoneLabel } from '../../api/kinds/nodes/node-labels.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import type { Movable } from './movable.ts';
import type { MoveSimulation, Relocation } from './move-simulation.ts';
import type { Objective, RebalanceStep } from './objective.ts';

/** The topology levels to spread over. Zones take precedence over nodes. */
const domains = [
  { key: zoneLabel, where: (value: string) => `in zone ${value}` },
  { key: hostnameLabel, where: (value: string) => `on ${value}` },
] as const;

export const spread: Objective = {
  next(cell) {
    for (const members of cell.jobs.values()) {
      const step = members.length > 1 ? spreadOut(cell, members) : undefined;
      if (step) return step;
    }
    return undefined;
  },
};

function spreadOut(cell: MoveSimulation, members: readonly Movable[]): RebalanceStep | undefined {
  for (const { key, where } of domains) {
    const counts = countsIn(cell, members, key);
    const values = new Set(cell.nodes.map(({ metadata }) => domainOf(cell, metadata.name, key)));
    const fewest = Math.min(...[...values].map((value) => counts.get(value ?? '') ?? 0));
    for (const [value, count] of [...counts].sort((left, right) => right[1] - left[1])) {
      if (count - fewest < 2) break;
      const made = moveOneOut(cell, members, { key, value });
      if (!made) continue;
      const job = `job/${members[0]?.job.metadata.name}`;
      const gain = `${job} has ${count} of its ${members.length} tasks ${where(value)}; the move reduces this to ${count - 1}`;
      return { relocations: [made], gain };
    }
  }
  return undefined;
}

function moveOneOut(
  cell: MoveSimulation,
  members: readonly Movable[],
  { key, value }: { key: string; value: string },
): Relocation | undefined {
  const before = crowding(cell, members);
  const tried = new Set<string>();
  for (const movable of members) {
    const place = cell.placeOf(movable.task);
    // Try only one task per node, because tasks of the same job on the same node would move to the same
    // place.
    if (!cell.mayMove(movable) || tried.has(place) || domainOf(cell, place, key) !== value) continue;
    tried.add(place);
    const relocation = cell.move(movable);
    if (!relocation) continue;
    if (isLess(crowding(cell, members), before)) return relocation;
    cell.takeBack(relocation);
  }
  return undefined;
}

/**
 * Simulates moving a task. The move is rejected if it would leave the tasks of the job less evenly spread.
 * Other rebalancing objectives call this function, so that they do not undo the work of the `spread`
 * objective. Returns undefined if the move is rejected or the task cannot move.
 */
export function moveApart(cell: MoveSimulation, movable: Movable): Relocation | undefined {
  const members = cell.jobs.get(keyOf(movable.job)) ?? [];
  const before = crowding(cell, members);
  const relocation = cell.move(movable);
  if (!relocation || !isLess(before, crowding(cell, members))) return relocation;
  cell.takeBack(relocation);
  return undefined;
}

/**
 * Measures how concentrated the tasks are. Returns two sums of squared task counts: the first over zones, and
 * the second over nodes. Lower values mean a better spread.
 */
function crowding(cell: MoveSimulation, members: readonly Movable[]): number[] {
  return domains.map(({ key }) =>
    [...countsIn(cell, members, key).values()].reduce((sum, count) => sum + count * count, 0),
  );
}

function isLess(left: readonly number[], right: readonly number[]): boolean {
  const at = left.findIndex((value, index) => value !== right[index]);
  return at >= 0 && left[at]! < right[at]!;
}

function countsIn(cell: MoveSimulation, members: readonly Movable[], key: string): Map<string, number> {
  const counts = new Map<string, number>();
  for (const { task } of members) {
    const value = domainOf(cell, cell.placeOf(task), key);
    if (value !== undefined) counts.set(value, (counts.get(value) ?? 0) + 1);
  }
  return counts;
}

function domainOf(cell: MoveSimulation, node: string, key: string): string | undefined {
  return key === hostnameLabel ? node : cell.labelsOf(node)[key];
}
