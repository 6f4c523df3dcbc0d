/**
 * Computes the smallest number of nodes on which a set of tasks fits ("cell compaction" in Borg, EuroSys'15
 * section 5.1). Each trial removes nodes in a random order until the tasks no longer fit. The result is the
 * 90th percentile over several trials, so that one lucky trial does not dominate. Up to 0.2% of the tasks may
 * stay pending, to allow for hard-to-place tasks.
 */
import type { Node, Task } from '../../api/kinds/resources.ts';
import { seededRandom, shuffled } from '../../lib/random.ts';
import { Profile } from '../core/profile.ts';
import { unbound } from '../placed-task.ts';
import { simulate } from './simulation.ts';

export interface Compaction {
  nodes: number;
  /**
   * How many nodes the cluster could shrink to and still fit its tasks. The answer depends on which nodes are
   * dropped, so the simulation runs several trials that each drop nodes in a different random order. This
   * value is the 90th percentile of the trial results, which the field below lists in ascending order.
   */
  needed: number;
  trials: number[];
}

export const mayStayPending = 0.002;

export interface CompactionOptions {
  trials: number;
  seed: number;
  /** The scheduling profile. If unset, the default profile is used. */
  profile?: Profile;
}

export function compactCluster(
  nodes: readonly Node[],
  tasks: readonly Task[],
  options: CompactionOptions,
): Compaction {
  const { profile = new Profile() } = options;
  return compact(nodes, (some) => holdsAll(some, tasks, profile), options);
}

/**
 * Computes the smallest number of nodes on which a workload fits ("compaction"). Each trial removes nodes in
 * a different random order. The nodes can be represented by any type. `holds` reports whether the workload
 * fits on a subset of the nodes.
 */
export function compact<T>(
  nodes: readonly T[],
  holds: (some: readonly T[]) => boolean,
  { trials, seed }: CompactionOptions,
): Compaction {
  const found = Array.from({ length: trials }, (_, trial) =>
    fewest(shuffled(nodes, seededRandom(seed + trial)), holds),
  ).sort((left, right) => left - right);
  return { nodes: nodes.length, needed: found[Math.ceil(0.9 * trials) - 1] ?? nodes.length, trials: found };
}

/**
 * Uses binary search to find the smallest number of nodes on which all tasks fit. The search assumes that
 * adding nodes never makes the tasks stop fitting. That is not strictly true for bin packing, but the
 * resulting error is negligible.
 */
function fewest<T>(order: readonly T[], holds: (some: readonly T[]) => boolean): number {
  let [low, high] = [0, order.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (holds(order.slice(0, middle))) high = middle;
    else low = middle + 1;
  }
  return low;
}

/**
 * Reports whether the tasks fit on the nodes when they are all scheduled from scratch, in the order of the
 * scheduling queue. The tasks' current placements and volumes are ignored. A small fraction of the tasks
 * (`mayStayPending`) may remain unscheduled.
 */
function holdsAll(nodes: readonly Node[], tasks: readonly Task[], profile: Profile): boolean {
  const trace = tasks.map((task) => {
    const { spec, ...rest } = unbound(task);
    const { volumes: _volumes, ...others } = spec;
    return { task: { ...rest, spec: others }, arrival: 0 };
  });
  const { histories } = simulate(nodes, trace, { profile, preempts: false });
  const pending = histories.filter(({ placedAt }) => placedAt === undefined).length;
  return pending <= mayStayPending * tasks.length;
}
