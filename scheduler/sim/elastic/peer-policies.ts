/**
 * Models other autoscalers as simulation policies, based on their documentation. Every model scales up with
 * Gantry's algorithm, which is the best case of the documented behavior. Each scales down by its own default
 * rules:
 *
 * - Fenzo removes idle machines when their number exceeds a threshold. It waits five minutes after the last
 *   change (source: AutoScaleRule).
 * - Cluster Autoscaler removes machines that are below 50% utilization and have been unneeded for ten
 *   minutes. It also waits ten minutes after a scale-up (source: its FAQ).
 * - Karpenter immediately removes machines whose tasks fit elsewhere. It removes up to 10% of the nodes at a
 *   time (source: its disruption documentation).
 */
import type { Task } from '../../../api/kinds/resources.ts';
import type { ClusterCopy } from '../../cluster-autoscaler/cluster-copy.ts';
import { type DrainRules, DrainSimulation } from '../../cluster-autoscaler/drain-simulation.ts';
import { PlacementSimulation } from '../../cluster-autoscaler/placement-simulation.ts';
import type { Pool, PoolDecision } from '../../cluster-autoscaler/pool.ts';
import { membersOf, PoolScaler, type ScalingInput } from '../../cluster-autoscaler/pool-scaler.ts';
import type { Profile } from '../../core/profile.ts';
import { decideGroup } from '../../library/node-groups.ts';
import type { ScalingPolicy } from './scaling-policy.ts';

interface ScaleDownCandidate {
  name: string;
  tasks: readonly Task[];
}

/**
 * The base class for simulation models of other autoscalers, such as Karpenter. Every model scales up with
 * Gantry's algorithm. Each subclass decides which machines to remove.
 */
abstract class PeerPolicy implements ScalingPolicy {
  protected readonly fork: ClusterCopy;
  readonly #growth: PoolScaler;
  readonly #trial: PlacementSimulation;
  readonly #rules: DrainRules;

  constructor(fork: ClusterCopy, profile: Profile, rules: DrainRules) {
    this.fork = fork;
    this.#growth = new PoolScaler(fork, profile);
    this.#trial = new PlacementSimulation(fork.state, profile);
    this.#rules = rules;
  }

  evaluate(input: ScalingInput): ReadonlyMap<string, PoolDecision> {
    const pools = input.pools.map((pool) => ({ ...pool, idleAfterMs: Number.POSITIVE_INFINITY }));
    const { decisions } = this.#growth.evaluate({ ...input, pools });
    const emptying = new DrainSimulation(this.fork, this.#trial, this.#rules);
    try {
      this.#trial.place(input.waiting);
      for (const pool of pools) for (const name of pool.leaving) emptying.close(name);
      return new Map(
        pools.map((pool) => {
          const { wanted, leaving } = decisions.get(pool.name) ?? pool;
          const grows = wanted > pool.wanted;
          const idle = membersOf(pool)
            .filter(({ name }) => !this.#trial.isUsed(name))
            .map(({ name }) => ({ name, tasks: emptying.heldBy(name) }));
          const toRemove = this.machinesToRemove(pool, { idle, emptying, grows, nowMs: input.nowMs });
          return [pool.name, { wanted: wanted - toRemove.length, leaving: [...leaving, ...toRemove] }];
        }),
      );
    } finally {
      this.#trial.takeBack();
      emptying.undo();
    }
  }

  /** Returns the names of the machines to deprovision. */
  protected abstract machinesToRemove(
    pool: Pool,
    context: {
      idle: readonly ScaleDownCandidate[];
      emptying: DrainSimulation;
      grows: boolean;
      nowMs: number;
    },
  ): string[];
}

type ScaleDownContext = Parameters<PeerPolicy['machinesToRemove']>[1];

/** The minimum and maximum number of idle machines in the policy that simulates the Fenzo autoscaler. */
const fenzoIdle = { minIdle: 1, maxIdle: 3 };

export class FenzoPolicy extends PeerPolicy {
  #changedMs = Number.NEGATIVE_INFINITY;

  constructor(fork: ClusterCopy, profile: Profile) {
    super(fork, profile, { mayMove: () => false });
  }

  override evaluate(input: ScalingInput): ReadonlyMap<string, PoolDecision> {
    const pools = input.pools.map((pool) => ({ ...pool, warm: Math.max(pool.warm, fenzoIdle.minIdle) }));
    return super.evaluate({ ...input, pools });
  }

  protected override machinesToRemove({ name }: Pool, context: ScaleDownContext): string[] {
    const idle = context.idle.filter(({ tasks }) => tasks.length === 0);
    const isCoolingDown = context.nowMs - this.#changedMs < 300_000;
    const decision = decideGroup(
      { name, labels: {}, ...fenzoIdle },
      {
        size: context.idle.length,
        idle: idle.map((one) => ({ name: one.name, labels: {} })),
        shortfall: 0,
        isCoolingDown,
      },
    );
    const toRemove = [...(decision?.remove ?? [])];
    if (context.grows || toRemove.length > 0) this.#changedMs = context.nowMs;
    return toRemove;
  }
}

const tenMinutesMs = 600_000;

export class ClusterAutoscalerPolicy extends PeerPolicy {
  #grewMs = Number.NEGATIVE_INFINITY;
  readonly #unneededMs = new Map<string, number>();

  constructor(fork: ClusterCopy, profile: Profile) {
    super(fork, profile, { mayMove: () => true, maxFailures: 30 });
  }

  protected override machinesToRemove(
    pool: Pool,
    { idle, emptying, grows, nowMs }: ScaleDownContext,
  ): string[] {
    if (grows) this.#grewMs = nowMs;
    const unneeded = new Set<string>();
    for (const { name, tasks } of idle)
      if (tasks.length === 0 || (this.fork.fullness(name) < 0.5 && emptying.empty(name, tasks)))
        unneeded.add(name);
    for (const name of this.#unneededMs.keys()) if (!unneeded.has(name)) this.#unneededMs.delete(name);
    for (const name of unneeded) if (!this.#unneededMs.has(name)) this.#unneededMs.set(name, nowMs);
    if (nowMs - this.#grewMs < tenMinutesMs) return [];
    const due = idle.filter(({ name }) => nowMs - (this.#unneededMs.get(name) ?? nowMs) >= tenMinutesMs);
    const empty = due.filter(({ tasks }) => tasks.length === 0).slice(0, 10);
    const toRemove = empty.length > 0 ? empty : due.slice(0, 1);
    return toRemove.slice(0, Math.max(0, idle.length - pool.min)).map(({ name }) => name);
  }
}

export class KarpenterPolicy extends PeerPolicy {
  /**
   * `mayMove` returns whether a task may be moved. It returns false to model a task with the
   * `karpenter.sh/do-not-disrupt` annotation.
   */
  constructor(fork: ClusterCopy, profile: Profile, mayMove: (task: Task) => boolean = () => true) {
    super(fork, profile, { mayMove, maxFailures: 100 });
  }

  /**
   * Returns the machines that the Karpenter model removes. If any machines are empty, it removes only those.
   * Otherwise it removes as many machines as can be drained together, starting with the machine that has the
   * fewest tasks.
   */
  protected override machinesToRemove(pool: Pool, { idle, emptying }: ScaleDownContext): string[] {
    const budget = Math.ceil(membersOf(pool).length / 10) - pool.leaving.length;
    const most = Math.max(0, Math.min(budget, membersOf(pool).length - pool.min));
    const empty = idle.filter(({ tasks }) => tasks.length === 0).map(({ name }) => name);
    if (empty.length > 0) return empty.slice(0, most);
    const toRemove: string[] = [];
    for (const { name, tasks } of [...idle].sort((one, other) => one.tasks.length - other.tasks.length)) {
      if (toRemove.length >= most) break;
      if (emptying.empty(name, tasks)) toRemove.push(name);
      else if (toRemove.length > 0) break;
    }
    return toRemove;
  }
}
