/**
 * The `even` rebalancing objective: evens out node utilization by moving a task from one of the fullest nodes
 * to an emptier node.
 */
import type { MoveSimulation, Relocation } from './move-simulation.ts';
import type { Objective } from './objective.ts';
import { moveApart } from './spread.ts';

/**
 * The maximum number of nodes from which the rebalancer tries to move a task. It tries the fullest nodes
 * first.
 */
const maxNodes = 5;
/**
 * A task is moved only if the move lowers the peak utilization by at least this much. The peak is the
 * utilization of the source node or the destination node, whichever is higher. This threshold also keeps
 * tasks from moving back and forth between equally full nodes.
 */
const leastGain = 0.05;

export const even: Objective = {
  next(cluster) {
    const names = cluster.nodes.map(({ metadata }) => metadata.name);
    const fullest = names.sort(
      (left, right) => cluster.fullness(right) - cluster.fullness(left) || (left < right ? -1 : 1),
    );
    for (const from of fullest.slice(0, maxNodes)) {
      const best = bestFrom(cluster, from);
      if (best) return best;
    }
    return undefined;
  },
};

function bestFrom(cluster: MoveSimulation, from: string): ReturnType<Objective['next']> {
  let best: { relocation: Relocation; gain: number; text: string } | undefined;
  const candidates = cluster.movables.filter(
    (one) => cluster.mayMove(one) && cluster.placeOf(one.task) === from,
  );
  const before = cluster.fullness(from);
  for (const movable of candidates) {
    const relocation = moveApart(cluster, movable);
    if (!relocation) continue;
    const { to } = relocation;
    const after = [cluster.fullness(from), cluster.fullness(to)] as const;
    cluster.takeBack(relocation);
    // Rate the move by how much it lowers peak utilization. Compare the source node's utilization before the
    // move with that of the fuller of the two nodes after it.
    const gain = before - Math.max(...after);
    const text =
      `${from} is ${percent(before)} full and ${to} is ${percent(cluster.fullness(to))} full, by the higher of CPU and memory requests; ` +
      `after the move, they are ${percent(after[0])} and ${percent(after[1])} full`;
    if (gain >= leastGain && gain > (best?.gain ?? 0)) best = { relocation, gain, text };
  }
  const made = best && cluster.move(best.relocation.movable);
  return made && best && { relocations: [made], gain: best.text };
}

function percent(share: number): string {
  return `${Math.round(share * 100)} %`;
}
