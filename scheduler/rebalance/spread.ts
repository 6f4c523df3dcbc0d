/**
 * The `spread` rebalancing objective: spreads a service's tasks over the available nodes and zones, for
 * example after a node failure has concentrated them.
 */
import { hostnameLabel } from '../../api/kinds/names.ts';
import { zoneLabel } from '../../api/kinds/nodes/node-labels.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import { countByKey } from '../../lib/group-by.ts';
import type { Movable } from './movable.ts';
import type { MoveSimulation, Relocation } from './move-simulation.ts';
import type { Objective, RebalanceStep } from './objective.ts';

/**
 * The topology levels across which a job's tasks are spread. Spreading across zones takes precedence over
 * spreading across nodes.
 */
const domains = [
  { key: zoneLabel, where: (value: string) => `in zone ${value}` },
  { key: hostnameLabel, where: (value: string) => `on ${value}` },
] as const;

export const spread: Objective = {
  next(cluster) {
    for (const members of cluster.jobs.values()) {
      const step = members.length > 1 ? spreadOut(cluster, members) : undefined;
      if (step) return step;
    }
    return undefined;
  },
};

function spreadOut(cluster: MoveSimulation, members: readonly Movable[]): RebalanceStep | undefined {
  for (const { key, where } of domains) {
    const counts = countsIn(cluster, members, key);
    const values = new Set(cluster.nodes.map(({ metadata }) => domainOf(cluster, metadata.name, key)));
    const fewest = Math.min(...[...values].map((value) => counts.get(value ?? '') ?? 0));
    for (const [value, count] of [...counts].sort((left, right) => right[1] - left[1])) {
      if (count - fewest < 2) break;
      const made = moveOneOut(cluster, members, { key, value });
      if (!made) continue;
      const job = `job/${members[0]?.job.metadata.name}`;
      const gain = `${job} has ${count} of its ${members.length} tasks ${where(value)}; the move reduces this to ${count - 1}`;
      return { relocations: [made], gain };
    }
  }
  return undefined;
}

function moveOneOut(
  cluster: MoveSimulation,
  members: readonly Movable[],
  { key, value }: { key: string; value: string },
): Relocation | undefined {
  const before = crowding(cluster, members);
  const tried = new Set<string>();
  for (const movable of members) {
    const place = cluster.placeOf(movable.task);
    // Try only one task per node, because tasks of the same job on the same node would move to the same
    // place.
    if (!cluster.mayMove(movable) || tried.has(place) || domainOf(cluster, place, key) !== value) continue;
    tried.add(place);
    const relocation = cluster.move(movable);
    if (!relocation) continue;
    if (isLess(crowding(cluster, members), before)) return relocation;
    cluster.takeBack(relocation);
  }
  return undefined;
}

/**
 * Simulates moving a task. The move is rejected if it would leave the tasks of the job less evenly spread.
 * Other rebalancing objectives call this function, so that they do not undo the work of the `spread`
 * objective. Returns undefined if the move is rejected or the task cannot move.
 */
export function moveApart(cluster: MoveSimulation, movable: Movable): Relocation | undefined {
  const members = cluster.jobs.get(keyOf(movable.job)) ?? [];
  const before = crowding(cluster, members);
  const relocation = cluster.move(movable);
  if (!relocation || !isLess(before, crowding(cluster, members))) return relocation;
  cluster.takeBack(relocation);
  return undefined;
}

/**
 * Measures how concentrated the tasks are. Returns two sums of squared task counts: the first over zones, and
 * the second over nodes. Lower values mean a better spread.
 */
function crowding(cluster: MoveSimulation, members: readonly Movable[]): number[] {
  return domains.map(({ key }) =>
    [...countsIn(cluster, members, key).values()].reduce((sum, count) => sum + count * count, 0),
  );
}

function isLess(left: readonly number[], right: readonly number[]): boolean {
  const at = left.findIndex((value, index) => value !== right[index]);
  return at >= 0 && left[at]! < right[at]!;
}

function countsIn(cluster: MoveSimulation, members: readonly Movable[], key: string): Map<string, number> {
  const domains = members.flatMap(({ task }) => domainOf(cluster, cluster.placeOf(task), key) ?? []);
  return countByKey(domains, (domain) => domain);
}

function domainOf(cluster: MoveSimulation, node: string, key: string): string | undefined {
  return key === hostnameLabel ? node : cluster.labelsOf(node)[key];
}
