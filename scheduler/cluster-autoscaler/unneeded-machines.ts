/**
 * Tracks how long each machine has been unneeded, and selects the machines that have been unneeded long
 * enough to remove.
 */
import type { Task } from '../../api/kinds/resources.ts';
import { addAmounts, type ResourceAmounts } from '../../api/meta/quantity.ts';
import { countByKey } from '../../lib/group-by.ts';
import type { ClusterCopy } from './cluster-copy.ts';
import type { DrainSimulation } from './drain-simulation.ts';
import { LearnedIdleTime } from './learned-idle-time.ts';
import type { PlacementSimulation } from './placement-simulation.ts';
import type { Pool, PoolNode } from './pool.ts';
import { couldHold, RecentDemand } from './recent-demand.ts';

interface ScaleDownContext {
  fork: ClusterCopy;
  emptying: DrainSimulation;
  /**
   * A scheduling simulation of the cluster. The pending tasks are already placed in it, on the nodes where
   * they are expected to run.
   */
  trial: PlacementSimulation;
  /** Returns the number of a pool's machines that were requested, but have not joined yet. */
  provisioningIn: (pool: string) => number;
  nowMs: number;
}

export interface PoolScaleDown {
  leaving: string[];
  /** The number of empty machines that remain in the pool after the scale-down. */
  empty: number;
}

interface Candidate extends PoolNode {
  pool: Pool;
  tasks: readonly Task[];
}

export class UnneededMachines {
  readonly #sinceMs = new Map<string, number>();
  readonly #learned = new Map<string, LearnedIdleTime>();
  readonly #demand = new RecentDemand();
  /** The result of the last drain simulation, and a fingerprint of its inputs. */
  #last: { basis: string | undefined; names: readonly string[] } = { basis: undefined, names: [] };

  /** Returns the machines to remove from each node pool, by pool name. */
  find(pools: readonly Pool[], context: ScaleDownContext): Map<string, PoolScaleDown> {
    const { emptying, trial, fork, nowMs } = context;
    const scaleDowns = new Map<string, PoolScaleDown>();
    const unneeded = new Set<string>();
    const held: Candidate[] = [];
    for (const pool of pools) {
      const own: PoolScaleDown = { leaving: [], empty: 0 };
      scaleDowns.set(pool.name, own);
      const there = pool.nodes
        .filter(({ name }) => !pool.leaving.includes(name) && fork.facts(name)?.ready)
        .map((node) => ({ ...node, pool, tasks: emptying.heldBy(node.name) }));
      const idle = there.filter(({ name, tasks }) => tasks.length === 0 && !trial.isUsed(name));
      const releasable = idle.filter(({ holdsData }) => !holdsData);
      const spare = Math.min(idle.length - pool.warm, there.length - pool.min, releasable.length);
      own.empty = idle.length;
      for (const { name } of inOrder(releasable, pool, fork).slice(0, Math.max(0, spare))) {
        emptying.close(name);
        unneeded.add(name);
      }
      const mayEmpty = pool.idleAfterMs !== Number.POSITIVE_INFINITY && idle.length >= pool.warm;
      if (mayEmpty && there.length - pool.min > Math.max(0, spare))
        held.push(
          ...there.filter(
            ({ name, tasks, holdsData }) => !holdsData && tasks.length > 0 && !trial.isUsed(name),
          ),
        );
    }
    for (const name of this.#emptied(held, { ...context, pools, idle: unneeded })) unneeded.add(name);
    this.#remember(unneeded, nowMs);
    for (const name of this.#learned.keys()) if (!scaleDowns.has(name)) this.#learned.delete(name);
    for (const pool of pools) {
      const own = scaleDowns.get(pool.name)!;
      const idleAfterMs = pool.idleAfterMs === 'Auto' ? this.#learn(pool, context) : pool.idleAfterMs;
      own.leaving = pool.nodes
        .map(({ name }) => name)
        .filter((name) => nowMs - (this.#sinceMs.get(name) ?? Number.POSITIVE_INFINITY) >= idleAfterMs);
      own.empty -= own.leaving.filter((name) => emptying.heldBy(name).length === 0).length;
    }
    return scaleDowns;
  }

  /** Records the pool's present demand, and returns its idle time. */
  #learn(pool: Pool, { provisioningIn, nowMs }: ScaleDownContext): number {
    const learned = this.#learned.get(pool.name) ?? new LearnedIdleTime();
    this.#learned.set(pool.name, learned);
    const needed = pool.nodes.filter(({ name }) => !this.#sinceMs.has(name) && !pool.leaving.includes(name));
    learned.observe(needed.length + provisioningIn(pool.name), nowMs);
    return learned.idleAfterMs(pool.arrivalSeconds);
  }

  /**
   * Returns the machines whose tasks all fit on other nodes. Reuses the previous result unless an input has
   * changed.
   */
  #emptied(
    held: readonly Candidate[],
    {
      fork,
      trial,
      emptying,
      nowMs,
      pools,
      idle,
    }: ScaleDownContext & { pools: readonly Pool[]; idle: ReadonlySet<string> },
  ): readonly string[] {
    const all = pools.flatMap(({ nodes }) => nodes.map(({ name }) => name));
    const demand = this.#demand.follow(fork, all, nowMs);
    const terms = pools.map(({ name, min, warm, leaving }) => [name, min, warm, leaving]);
    const basis = trial.isEmpty ? JSON.stringify([fork.version, demand, terms]) : undefined;
    if (basis !== undefined && basis === this.#last.basis) return this.#last.names;
    const names: string[] = [];
    // Compute the machine counts and the remaining capacity once, and adjust them for each machine that is
    // chosen for removal. Recomputing them for every candidate machine would be too slow in a large cluster.
    const counts = new Map<Pool, number>();
    let remainingCapacity: ResourceAmounts = {};
    for (const pool of pools) {
      const staying = pool.nodes.filter(({ name }) => !idle.has(name));
      counts.set(pool, staying.length - pool.leaving.length);
      for (const { name } of staying) addAmounts(remainingCapacity, fork.facts(name)?.allocatable ?? {});
    }
    for (const { name, pool, tasks } of this.#likeliestFirst(held, fork)) {
      const count = counts.get(pool)!;
      if (count <= pool.min) continue;
      const left = { ...remainingCapacity };
      addAmounts(left, fork.facts(name)?.allocatable ?? {}, -1);
      if (!couldHold(left, demand)) break;
      if (!emptying.empty(name, tasks)) continue;
      names.push(name);
      counts.set(pool, count - 1);
      remainingCapacity = left;
    }
    this.#last = { basis, names };
    return names;
  }

  /**
   * Sorts the machines that are candidates for scale-down. Machines that an earlier check already found to be
   * unneeded come first. The other machines follow, least utilized first.
   */
  #likeliestFirst(nodes: readonly Candidate[], fork: ClusterCopy): Candidate[] {
    const sinceOf = ({ name }: Candidate): number => this.#sinceMs.get(name) ?? Number.MAX_SAFE_INTEGER;
    const fullness = new Map(nodes.map(({ name }) => [name, fork.fullness(name)]));
    const most = nodes.some(({ tasks }) => tasks.some(isBatchTask)) ? maxUtilizationWithBatch : 1;
    return nodes
      .filter(({ name }) => fullness.get(name)! <= most)
      .sort(
        (left, right) =>
          sinceOf(left) - sinceOf(right) ||
          fullness.get(left.name)! - fullness.get(right.name)! ||
          left.sinceMs - right.sinceMs,
      );
  }

  #remember(unneeded: ReadonlySet<string>, nowMs: number): void {
    for (const name of this.#sinceMs.keys()) if (!unneeded.has(name)) this.#sinceMs.delete(name);
    for (const name of unneeded) if (!this.#sinceMs.has(name)) this.#sinceMs.set(name, nowMs);
  }
}

/**
 * While batch tasks are running, the autoscaler drains only machines whose utilization is at most this
 * fraction.
 *
 * Draining machine A can move long-running tasks onto machine B. If B ran only batch tasks, it would have
 * become empty and removable, but now it stays in use. Draining only lightly used machines moves few tasks,
 * which limits that risk.
 */
const maxUtilizationWithBatch = 1 / 3;

function isBatchTask({ spec }: Task): boolean {
  return spec.restartPolicy !== 'Always';
}

/**
 * Sorts idle machines into the order in which to remove them. By default, the oldest machine comes first. A
 * pool can name a topology label, such as the zone label, in `balancedBy`. Machines are then removed first
 * from the topology domain that has the most nodes.
 */
function inOrder(idle: readonly Candidate[], { balancedBy, nodes }: Pool, fork: ClusterCopy): Candidate[] {
  const byAge = [...idle].sort(
    (left, right) => left.sinceMs - right.sinceMs || (left.name < right.name ? -1 : 1),
  );
  if (balancedBy === undefined) return byAge;
  const domainOf = ({ name }: PoolNode): string => fork.facts(name)?.labels[balancedBy] ?? '';
  const left = countByKey(nodes, domainOf);
  const ordered: Candidate[] = [];
  while (byAge.length > 0) {
    const most = Math.max(...byAge.map((node) => left.get(domainOf(node)) ?? 0));
    const at = byAge.findIndex((node) => left.get(domainOf(node)) === most);
    const [next] = byAge.splice(at, 1);
    ordered.push(next!);
    left.set(domainOf(next!), most - 1);
  }
  return ordered;
}
