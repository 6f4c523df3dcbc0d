/**
 * Decides each node pool's desired size and which machines to remove, by simulating on a copy of the cluster.
 *
 * - Scale-up: pending tasks are first placed on existing machines and on machines that were already
 *   requested. The cheapest new machines are then chosen for the remaining tasks, which gives the desired
 *   size.
 * - Scale-down: machines that have been unneeded for long enough are marked for removal.
 *
 * The scaler remembers only timestamps between iterations. It is therefore deterministic: the same inputs at
 * the same times give the same decisions.
 *
 * Invariant: each iteration leaves the copy of the cluster unchanged.
 */
import { affectsClusterAutoscaling } from '../../api/kinds/scheduling/priority-bands.ts';
import { countByKey } from '../../lib/group-by.ts';
import { counted } from '../../lib/plural.ts';
import type { Profile } from '../core/profile.ts';
import type { SchedulingTask } from '../core/snapshot/scheduling-task.ts';
import type { ClusterCopy } from './cluster-copy.ts';
import { type Supply, simulatedNode } from './demand.ts';
import { DrainSimulation } from './drain-simulation.ts';
import { leftBeside } from './new-machine.ts';
import { PendingMachines } from './pending-machines.ts';
import { PlacementSimulation } from './placement-simulation.ts';
import { leastCost, type Pool, type PoolDecision } from './pool.ts';
import { countedOffers, type PoolOffer, spareOffer } from './pool-offers.ts';
import { planScaleUp, type ScaleUpPlan } from './scale-up.ts';
import { UnneededMachines } from './unneeded-machines.ts';

export interface ScalingInput {
  pools: readonly Pool[];
  /** The pending tasks, which are not bound to a node. */
  waiting: readonly SchedulingTask[];
  /** The current time on a monotonic clock. */
  nowMs: number;
}

export interface ScalingOutcome {
  /** The scaling decision for each node pool, by name. */
  decisions: ReadonlyMap<string, PoolDecision>;
  /**
   * For each pending task that is waiting for a new machine, the node pool that will provide the machine.
   * Keyed by task UID.
   */
  served: ReadonlyMap<string, string>;
  /** The reason why no node pool can run a pending task, by task UID. */
  unserved: ReadonlyMap<string, string>;
}

export class PoolScaler {
  readonly #fork: ClusterCopy;
  readonly #trial: PlacementSimulation;
  readonly #arrivals = new PendingMachines();
  readonly #unneeded = new UnneededMachines();

  constructor(fork: ClusterCopy, profile: Profile) {
    this.#fork = fork;
    this.#trial = new PlacementSimulation(fork.state, profile);
  }

  evaluate({ pools, waiting, nowMs }: ScalingInput): ScalingOutcome {
    this.#arrivals.forgetAllBut(new Set(pools.map(({ name }) => name)));
    const emptying = new DrainSimulation(this.#fork, this.#trial);
    /**
     * The simulation adds a placeholder node for each machine that has not joined the cluster yet, so that
     * pending tasks can be placed on it. This maps the name of each placeholder node to its node pool.
     */
    const provisioning = new Map<string, string>();
    try {
      for (const pool of pools) {
        for (const name of pool.leaving) emptying.close(name);
        this.#arrivals.update(pool, Math.max(0, pool.wanted - membersOf(pool).length), nowMs);
      }
      // The autoscaler has given up on the machines that are late.
      const awaited = new Map(
        pools.map((pool) => [pool, pool.awaited?.slice(0, this.#arrivals.count(pool.name))]),
      );
      const growth = this.#grow({ pools, waiting, nowMs }, provisioning, awaited);
      const served = new Map<string, string>();
      for (const [uid, node] of this.#trial.places) {
        const pool = provisioning.get(node);
        if (pool !== undefined) served.set(uid, pool);
      }
      const decisions = this.#decide(pools, { provisioning, awaited, emptying, growth, nowMs });
      const unserved = new Map(
        growth.unserved.map(({ task, explanation }) => [task.uid, explanation.message]),
      );
      return { decisions, served, unserved };
    } finally {
      this.#trial.takeBack();
      emptying.undo();
      for (const name of provisioning.keys()) this.#fork.state.removeNode(name);
    }
  }

  /**
   * Plans the scale-up. A node pool is in backoff if its last machines failed to join the cluster. Such pools
   * are tried last, and only for tasks that the other pools cannot run.
   */
  #grow(
    { pools, waiting, nowMs }: ScalingInput,
    coming: Map<string, string>,
    awaited: AwaitedOffers,
  ): ScaleUpPlan {
    const isInBackoff = ({ name }: Pool): boolean => nowMs < this.#arrivals.backoffUntil(name);
    const turns = [
      pools.filter((pool) => !isInBackoff(pool)),
      ...(pools.some(isInBackoff) ? [pools.filter(isInBackoff)] : []),
    ];
    const machines = new Map<string, Supply>();
    const consideredPools: Pool[] = [];
    let tasks = waiting.filter(({ priority }) => affectsClusterAutoscaling(priority));
    let unserved: ScaleUpPlan['unserved'] = [];
    for (const turn of turns) {
      for (const pool of turn) this.#expectMachines(pool, coming, { awaited: awaited.get(pool), nowMs });
      consideredPools.push(...turn);
      const supplies = consideredPools.flatMap((pool) => this.#suppliesOf(pool));
      const growth = planScaleUp(this.#trial, this.#trial.place(tasks), supplies);
      for (const [name, supply] of growth.machines) {
        machines.set(name, supply);
        coming.set(name, supply.pool);
        this.#arrivals.expect(supply.pool, 1, nowMs);
      }
      unserved = growth.unserved;
      tasks = unserved.map(({ task }) => task);
    }
    return { machines, unserved };
  }

  /** Adds a simulated node for each machine that is being provisioned. */
  #expectMachines(
    pool: Pool,
    coming: Map<string, string>,
    { awaited, nowMs }: { awaited: readonly string[] | undefined; nowMs: number },
  ): void {
    /** Machines that have joined but are not Ready yet count as still being provisioned. */
    const starting = membersOf(pool).filter(
      ({ name, sinceMs }) => !this.#fork.facts(name)?.ready && nowMs - sinceMs < pool.arrivesWithinMs,
    );
    const expected = [
      ...(awaited ?? Array.from({ length: this.#arrivals.count(pool.name) }, () => undefined)),
      ...starting.map(({ offer }) => offer),
    ];
    for (const [name, count] of countByKey(expected, (offer) => offer ?? '')) {
      const offer = pool.offers?.find((one) => one.name === name);
      if (pool.offers && !offer) continue;
      const supply = this.#supplyOf(pool, offer);
      for (let one = 0; one < count; one++) {
        const facts = simulatedNode(supply);
        this.#fork.state.setNode(facts);
        coming.set(facts.name, pool.name);
      }
    }
  }

  #suppliesOf(pool: Pool): Supply[] {
    const available = pool.offers?.filter(({ isSoldOut }) => !isSoldOut) ?? [undefined];
    return available.map((offer) => this.#supplyOf(pool, offer));
  }

  /**
   * Returns the pool's machine type and cost, and how many more machines the pool can provision. Both
   * existing and already requested machines count against the pool's maximum size.
   */
  #supplyOf(pool: Pool, offer: PoolOffer | undefined): Supply {
    const nodes = offer ? pool.nodes.filter((node) => node.offer?.startsWith(`${offer.type}/`)) : pool.nodes;
    const { machine: template, perNodeJobs = [] } = offer ?? pool;
    const empty = this.#machineOf(template, nodes);
    const machine = { ...empty, allocatable: leftBeside(perNodeJobs, empty.allocatable) };
    const all = pool.nodes.length + this.#arrivals.count(pool.name);
    const cost = Math.max(leastCost, pool.cost * (offer?.price ?? 1));
    const atMost = Math.max(0, pool.max - all);
    return { pool: pool.name, ...(offer ? { offer: offer.name } : {}), machine, cost, atMost };
  }

  /**
   * Returns a new, empty machine of the pool. The pool's machine template does not account for resources
   * reserved for the system, so each amount is capped at what an existing node of the same type reports.
   */
  #machineOf(machine: Pool['machine'], nodes: Pool['nodes']): Pool['machine'] {
    const facts = nodes
      .map(({ name }) => this.#fork.facts(name))
      .find((one) => one?.ready && one.allocatable['cpu']);
    if (!facts) return machine;
    const real = Object.entries(machine.allocatable).map(([resource, amount]) => [
      resource,
      Math.min(amount, facts.allocatable[resource] ?? 0),
    ]);
    const { provisionsVolumes, volumeTypes = [], volumeLimits = [], runtimeHandlers = [] } = facts;
    return {
      ...machine,
      allocatable: Object.fromEntries(real),
      provisionsVolumes,
      volumeTypes,
      volumeLimits,
      runtimeHandlers,
      ignoresTaskResources: facts.ignoresTaskResources ?? false,
    };
  }

  #decide(
    pools: readonly Pool[],
    { provisioning, awaited, emptying, growth, nowMs }: DecisionContext,
  ): Map<string, PoolDecision> {
    const scaleDowns = this.#unneeded.find(pools, {
      fork: this.#fork,
      trial: this.#trial,
      provisioningIn: (pool) => this.#arrivals.count(pool),
      emptying,
      nowMs,
    });
    const decisions = new Map<string, PoolDecision>();
    for (const pool of pools) {
      const { name, min, max, warm } = pool;
      const own = scaleDowns.get(name) ?? { leaving: [], empty: 0 };
      const there = membersOf(pool).length - own.leaving.length + this.#arrivals.count(name);
      const emptyToCome = [...provisioning].filter(
        ([one, of]) => of === name && !this.#trial.isUsed(one),
      ).length;
      const reserve = Math.max(0, warm - own.empty - emptyToCome);
      const spare = pool.offers && spareOffer(pool.offers);
      const more =
        pool.offers && !spare ? 0 : Math.max(0, Math.min(max - there, Math.max(min - there, reserve)));
      this.#arrivals.expect(name, more, nowMs);
      const fetched = [...growth.machines.values()].filter((one) => one.pool === name);
      const reason = reasonOf({
        fetched: fetched.length,
        more,
        removing: own.leaving.length,
        late: this.#arrivals.lateOf(name),
      });
      const offers = pool.offers && [
        ...[...membersOf(pool).filter((node) => !own.leaving.includes(node.name)), ...fetched].map(
          ({ offer }) => offer,
        ),
        ...(awaited.get(pool) ?? []),
        ...Array.from({ length: more }, () => spare?.name),
      ];
      decisions.set(name, {
        wanted: there + more,
        ...(offers ? { wantedOffers: countedOffers(offers) } : {}),
        leaving: [...stillThere(pool), ...own.leaving],
        ...(reason === '' ? {} : { reason }),
      });
    }
    return decisions;
  }
}

/** For each cloud pool, the offers of the machines that it was waiting for when the iteration began. */
type AwaitedOffers = ReadonlyMap<Pool, readonly string[] | undefined>;

interface DecisionContext {
  awaited: AwaitedOffers;
  /**
   * Each machine that has not joined the cluster yet is represented by a simulated node. This map goes from
   * the name of that node to the machine's node pool.
   */
  provisioning: ReadonlyMap<string, string>;
  emptying: DrainSimulation;
  growth: ScaleUpPlan;
  nowMs: number;
}

function reasonOf({
  fetched,
  more,
  removing,
  late,
}: {
  fetched: number;
  more: number;
  removing: number;
  late: string | undefined;
}): string {
  return [
    ...(fetched > 0 ? [`adding ${counted(fetched, 'machine')} for unschedulable tasks`] : []),
    ...(more > 0
      ? [
          `adding ${counted(more, 'machine')} to keep the pool's minimum size (spec.min) and its idle spare machines (spec.warm)`,
        ]
      : []),
    ...(removing > 0 ? [`removing ${counted(removing, 'unneeded machine')}`] : []),
    ...(late === undefined ? [] : [late]),
  ].join('; ');
}

export function membersOf({ nodes, leaving }: Pick<Pool, 'nodes' | 'leaving'>): Pool['nodes'] {
  return nodes.filter(({ name }) => !leaving.includes(name));
}

/** Returns the nodes that were marked for removal and still exist. */
function stillThere({ nodes, leaving }: Pool): string[] {
  return leaving.filter((one) => nodes.some(({ name }) => name === one));
}
