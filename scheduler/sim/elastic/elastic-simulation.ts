/**
 * Simulates a workload trace on an autoscaled cluster. The real scheduler places the tasks, and a scaling
 * policy sets each node pool's size. Machines join after a delay, and may fail to join or crash later.
 *
 *   tasks ──▶ scheduler ──unschedulable──▶ policy ──pool size, nodes to remove──▶ machines ──▶ scheduler
 *
 * The simulation is deterministic: the same trace, policy and seed give the same result.
 */

import { machinesToRequest, updateJoinTimeEstimate } from '../../../api/kinds/autoscaling/pool-join-time.ts';
import { hostnameLabel } from '../../../api/kinds/names.ts';
import { poolLabel } from '../../../api/kinds/nodes/node-labels.ts';
import type { Node } from '../../../api/kinds/resources.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import { type Random, seededRandom } from '../../../lib/random.ts';
import { ClusterCopy } from '../../cluster-autoscaler/cluster-copy.ts';
import type { Pool } from '../../cluster-autoscaler/pool.ts';
import { membersOf } from '../../cluster-autoscaler/pool-scaler.ts';
import type { Profile } from '../../core/profile.ts';
import { nodeFacts } from '../../core/snapshot/node-facts.ts';
import { Heap } from '../../heap.ts';
import type { SimTask } from '../trace.ts';
import { type TaskHistory, TraceRunner } from '../trace-runner.ts';
import type { ScalingPolicy } from './scaling-policy.ts';

/** The configuration of a simulated node pool. */
export interface SimPool extends Omit<Pool, 'wanted' | 'leaving' | 'nodes' | 'machine'> {
  /** The template node for the pool's machines. Its name is a placeholder. */
  node: Node;
}

export interface ElasticOptions {
  pools: readonly SimPool[];
  policy: (fork: ClusterCopy, profile: Profile) => ScalingPolicy;
  profile: Profile;
  /**
   * Whether to omit the node pool label from the machines. Without the label, the scheduler treats them as
   * permanent nodes rather than autoscaled nodes. This models the schedulers of other cluster managers.
   */
  areUnmarked?: boolean;
  /** The simulated time, in seconds, at which the simulation stops. Nothing after that time is measured. */
  untilSeconds: number;
  /**
   * The mean time that a new machine takes to join the cluster. The time for an individual machine differs
   * from the mean by up to 25%.
   */
  arrivalSeconds: number;
  /** The fraction of requested machines that never join the simulated cluster. Defaults to 0. */
  lostArrivals?: number;
  /** The mean time until a machine fails. If unset, machines never fail. */
  lifeSeconds?: number;
  seed: number;
}

export interface ElasticResult {
  histories: TaskHistory[];
  /**
   * The total uptime of all machines in seconds, with each machine's uptime multiplied by its cost. Uptime
   * runs from when a machine joins until it is deprovisioned.
   */
  machineSeconds: number;
  fetched: number;
  mostMachines: number;
  /** The evictions caused by scale-down. */
  moves: Move[];
  /** The task interruptions caused by machine failures. */
  interruptions: Move[];
}

export interface Move {
  history: TaskHistory;
  /**
   * How long the task had been running when it was interrupted. A batch task loses this much work, whereas a
   * service task loses none.
   */
  seconds: number;
}

/**
 * The interval between runs of the autoscaling policy. It is the same as in the real autoscaler. While
 * nothing changes, the simulation lengthens the interval, up to `longestPauseSeconds`.
 */
const policyIntervalSeconds = 10;
const longestPauseSeconds = 300;

interface ElasticPool extends Pool {
  node: Node;
  /** The machines being provisioned, each with the time at which it was requested. */
  provisioning: Set<{ since: number }>;
}

interface Machine {
  node: Node;
  pool: ElasticPool;
  since: number;
  tasks: Set<string>;
}

interface PlannedEvent {
  at: number;
  act: () => void;
}

export function simulateElastic(trace: readonly SimTask[], options: ElasticOptions): ElasticResult {
  return new ElasticSimulation(trace, options).run();
}

class ElasticSimulation {
  readonly #options: ElasticOptions;
  readonly #fork = new ClusterCopy();
  readonly #work: TraceRunner;
  readonly #policy: ScalingPolicy;
  readonly #random: Random;
  readonly #events = new Heap<PlannedEvent>((left, right) => left.at - right.at);
  readonly #pools: ElasticPool[];
  readonly #machines = new Map<string, Machine>();
  readonly #moves: Move[] = [];
  readonly #interruptions: Move[] = [];
  #machineSeconds = 0;
  #fetched = 0;
  #most = 0;
  /**
   * Whether the simulated cluster has changed since the autoscaling policy last ran. While nothing changes,
   * the simulation saves time by running the policy less and less often.
   */
  #hasChanges = true;
  #quietSeconds = policyIntervalSeconds;

  constructor(trace: readonly SimTask[], options: ElasticOptions) {
    this.#options = options;
    const { profile, pools, seed } = options;
    this.#random = seededRandom(seed);
    this.#work = new TraceRunner(
      trace,
      { profile, preempts: false },
      {
        onArrival: () => (this.#hasChanges = true),
        onStart: ({ uid }, bound) => {
          this.#fork.set(bound);
          this.#machines.get(bound.spec.nodeName ?? '')?.tasks.add(uid);
        },
        onEnd: ({ uid }, node) => {
          this.#hasChanges = true;
          this.#machines.get(node)?.tasks.delete(uid);
          this.#fork.removeTask(uid);
        },
      },
    );
    this.#policy = options.policy(this.#fork, profile);
    this.#pools = pools.map((pool) => ({
      ...pool,
      machine: nodeFacts(pool.node),
      wanted: 0,
      leaving: [],
      nodes: [],
      provisioning: new Set(),
    }));
  }

  run(): ElasticResult {
    const work = this.#work;
    const { untilSeconds } = this.#options;
    let evaluatedAt = Number.NEGATIVE_INFINITY;
    for (let at = work.seconds; at <= untilSeconds; at = this.#nextEventTime(evaluatedAt)) {
      for (let next = this.#events.peek(); next && next.at <= at; next = this.#events.peek()) {
        this.#events.pop();
        next.act();
      }
      work.passTo(at);
      if (at < this.#nextEvaluationTime(evaluatedAt)) continue;
      evaluatedAt = at;
      this.#quietSeconds = this.#hasChanges
        ? policyIntervalSeconds
        : Math.min(longestPauseSeconds, 2 * this.#quietSeconds);
      this.#hasChanges = false;
      this.#runPolicy();
    }
    for (const name of this.#machines.keys()) this.#remove(name, untilSeconds);
    return {
      histories: [...work.histories.values()],
      machineSeconds: this.#machineSeconds,
      fetched: this.#fetched,
      mostMachines: this.#most,
      moves: this.#moves,
      interruptions: this.#interruptions,
    };
  }

  #nextEvaluationTime(evaluatedAt: number): number {
    const isAwaiting = this.#pools.some(({ provisioning }) => provisioning.size > 0);
    return evaluatedAt + (this.#hasChanges || isAwaiting ? policyIntervalSeconds : this.#quietSeconds);
  }

  #nextEventTime(evaluatedAt: number): number {
    const next = this.#events.peek()?.at ?? Number.POSITIVE_INFINITY;
    return Math.min(this.#work.nextEventTime(), next, this.#nextEvaluationTime(evaluatedAt));
  }

  #runPolicy(): void {
    const nowMs = this.#work.seconds * 1000;
    const waiting = [...this.#work.core.queue.waiting()];
    const decisions = this.#policy.evaluate({ pools: this.#pools, waiting, nowMs });
    for (const pool of this.#pools) {
      const { wanted, leaving } = decisions.get(pool.name) ?? pool;
      const newlyLeaving = leaving.filter((name) => !pool.leaving.includes(name));
      Object.assign(pool, { wanted, leaving });
      for (const name of newlyLeaving) this.#empty(name);
    }
    this.#work.decide();
    for (const pool of this.#pools) {
      for (const name of pool.leaving) this.#remove(name, this.#work.seconds);
      for (let lacking = this.#lackingOf(pool); lacking > 0; lacking--) this.#provision(pool);
    }
  }

  /** Returns the number of machines to provision, using the same calculation as the node pool controller. */
  #lackingOf(pool: ElasticPool): number {
    const { provisioning, wanted, max, nodes, arrivalSeconds } = pool;
    const awaitedSeconds = [...provisioning].map(({ since }) => this.#work.seconds - since);
    const lacking = machinesToRequest({
      missing: wanted - membersOf(pool).length,
      awaitedSeconds,
      arrivalSeconds,
    });
    return Math.min(lacking, max - nodes.length - provisioning.size);
  }

  #provision(pool: ElasticPool): void {
    const { arrivalSeconds, lostArrivals = 0 } = this.#options;
    const asked = { since: this.#work.seconds };
    pool.provisioning.add(asked);
    const takes = arrivalSeconds * (0.75 + this.#random.next() / 2);
    const isLost = this.#random.next() < lostArrivals;
    this.#events.push({
      at: this.#work.seconds + (isLost ? pool.arrivesWithinMs / 1000 : takes),
      act: () => {
        pool.provisioning.delete(asked);
        this.#hasChanges = true;
        if (isLost) return;
        pool.arrivalSeconds = updateJoinTimeEstimate(pool.arrivalSeconds, takes);
        this.#join(pool);
      },
    });
  }

  #join(pool: ElasticPool): void {
    const name = `${pool.name}-${String(this.#fetched++).padStart(6, '0')}`;
    const mark: Record<string, string> = this.#options.areUnmarked ? {} : { [poolLabel]: pool.name };
    const labels = { ...pool.node.metadata.labels, [hostnameLabel]: name, ...mark };
    const since = this.#work.seconds;
    const creationTimestamp = timestamp(since * 1000);
    const node = { ...pool.node, metadata: { name, labels, creationTimestamp } };
    this.#machines.set(name, { node, pool, since, tasks: new Set() });
    pool.nodes = [...pool.nodes, { name, sinceMs: since * 1000 }];
    this.#most = Math.max(this.#most, this.#machines.size);
    this.#setNode(node);
    const { lifeSeconds } = this.#options;
    if (lifeSeconds === undefined) return;
    const diesAt = since - lifeSeconds * Math.log(1 - this.#random.next());
    this.#events.push({ at: diesAt, act: () => this.#die(name) });
  }

  #setNode(node: Node): void {
    this.#work.core.set(node);
    this.#fork.set(node);
  }

  /** Cordons the machine and evicts its tasks. */
  #empty(name: string): void {
    const machine = this.#machines.get(name);
    if (!machine) return;
    const { node, tasks } = machine;
    this.#setNode({ ...node, spec: { ...node.spec, unschedulable: true } });
    for (const uid of [...tasks]) this.#moves.push(this.#displace(uid));
  }

  #displace(uid: string): Move {
    const history = this.#work.histories.get(uid)!;
    const seconds = this.#work.seconds - (history.placedAt ?? 0);
    this.#work.displace(uid);
    return { history, seconds };
  }

  #die(name: string): void {
    const machine = this.#machines.get(name);
    if (!machine) return;
    this.#hasChanges = true;
    this.#remove(name, this.#work.seconds);
    for (const uid of machine.tasks) this.#interruptions.push(this.#displace(uid));
  }

  #remove(name: string, at: number): void {
    const machine = this.#machines.get(name);
    if (!machine) return;
    const { pool, node, since } = machine;
    this.#machines.delete(name);
    this.#machineSeconds += (at - since) * pool.cost;
    pool.nodes = pool.nodes.filter((one) => one.name !== name);
    pool.leaving = pool.leaving.filter((one) => one !== name);
    this.#work.core.remove(node);
    this.#fork.remove(node);
  }
}
