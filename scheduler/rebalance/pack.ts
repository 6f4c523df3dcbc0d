/**
 * The `pack` rebalancing objective: empties a node whose tasks all fit on other nodes that are already in
 * use.
 */
import type { Task } from '../../api/kinds/resources.ts';
import { addToGroup } from '../../lib/group-by.ts';
import type { Movable } from './movable.ts';
import type { MoveSimulation, Relocation } from './move-simulation.ts';
import type { Objective, RebalanceStep } from './objective.ts';
import { moveApart } from './spread.ts';

/**
 * Creates the `pack` rebalancing objective, which empties nodes by moving their tasks to other nodes that are
 * already in use. `tasks` must contain all bound tasks except those of PerNode jobs, which run one task on
 * every node.
 */
export function pack(tasks: readonly Task[]): Objective {
  return {
    next(cluster, atMost) {
      const movables = new Map(cluster.movables.map((movable) => [movable.task, movable]));
      const used = new Map<string, (Movable | undefined)[]>();
      for (const task of tasks) {
        const name = cluster.placeOf(task) || (task.spec.nodeName ?? '');
        addToGroup(used, name, movables.get(task));
      }
      const candidates = [...used].sort(([left, few], [right, many]) =>
        few.length === many.length ? (left < right ? -1 : 1) : few.length - many.length,
      );
      for (const [name, there] of candidates) {
        const free = there.filter(
          (movable) => movable !== undefined && cluster.mayMove(movable),
        ) as Movable[];
        if (free.length < there.length || free.length > atMost) continue;
        const step = emptied(cluster, { name, tasks: free, used });
        if (step) return step;
      }
      return undefined;
    },
  };
}

function emptied(
  cluster: MoveSimulation,
  { name, tasks, used }: { name: string; tasks: readonly Movable[]; used: ReadonlyMap<string, unknown> },
): RebalanceStep | undefined {
  const relocations: Relocation[] = [];
  for (const movable of tasks) {
    const relocation = moveApart(cluster, movable);
    if (relocation) relocations.push(relocation);
    if (relocation && relocation.to !== name && used.has(relocation.to)) continue;
    for (const made of relocations.reverse()) cluster.takeBack(made);
    return undefined;
  }
  return { relocations, gain: `${name} becomes empty` };
}
