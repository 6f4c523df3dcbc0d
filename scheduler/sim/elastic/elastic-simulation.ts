/**
 * A trace on machines that come and go: the production scheduler places the tasks, a policy says how many machines
 * each pool is to have; they arrive after a while, sometimes never, and sometimes die.
 *
 *   tasks ──▶ scheduler ──refused──▶ policy ──wanted, leaving──▶ machines ──▶ scheduler
 *
 * Pure: the same trace, policy and seed give the same result.
 */

import { arrivalSecondsAfter, machinesLacking } from '../../../api/kinds/autoscaling/pool-arrivals.ts';
import { hostnameLabel } from '../../../api/kinds/names.ts';
import { poolLabel } from '../../../api/kinds/nodes/node-labels.ts';
import type { Node } from '../../../api/kinds/resources.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import { type Random, seededRandom } from '../../../lib/random.ts';
import { CellFork } from '../../cluster-autoscaler/cell-fork.ts';
import type { Pool } from '../../cluster-autoscaler/pool.ts';
import { membersOf } from '../../cluster-autoscaler/pool-scaler.ts';
import { nodeFacts } from '../../core/cell/node-facts.ts';
import type { Profile } from '../../core/profile.ts';
import { Heap } from '../../heap.ts';
import type { SimTask } from '../trace.ts';
import { type Fate, Work } from '../work.ts';
import type { ScalingPolicy } from './scaling-policy.ts';

/** As its owner describes it. */
export interface SimPool extends Omit<Pool, 'wanted' | 'leaving' | 'nodes' | 'machine'> {
  /** One of its machines, but for the name. */
  node: Node;
}

export interface ElasticOptions {
  pools: readonly SimPool[];
  policy: (fork: CellFork, profile: Profile) => ScalingPolicy;
  profile: Profile;
  /** Whether the scheduler takes them for nodes that stay, as those of other clusters do. */
  areUnmarked?: boolean;
  /** Where the trace ends: nothing counts after it. */
  untilSeconds: number;
  /** How long a machine takes to join in the mean; each a quarter more or less at most. */
  arrivalSeconds: number;
  /** Share of machines that never join; default none. */
  lostArrivals?: number;
  /** How long a machine lives in the mean until it dies; absent: for ever. */
  lifeSeconds?: number;
  seed: number;
}

export interface ElasticResult {
  fates: Fate[];
  /** Times their cost; from joining to being returned. */
  machineSeconds: number;
  fetched: number;
  mostMachines: number;
  /** How often a task had to leave its machine so that it could go. */
  moves: Move[];
  /** How often one had to as its machine died. */
  deaths: Move[];
}

export interface Move {
  fate: Fate;
  /** What it had run for; a service loses nothing by it. */
  seconds: number;
}

/** As often as the scheduler looks at its pools; while nothing happens, less and less. */
const lookSeconds = 10;
const longestPauseSeconds = 300;

interface ElasticPool extends Pool {
  node: Node;
  /** When those were asked for that are on their way. */
  coming: Set<{ since: number }>;
  /** As in the status of a NodePool. */
  arrivalSeconds?: number;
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
  readonly #fork = new CellFork();
  readonly #work: Work;
  readonly #policy: ScalingPolicy;
  readonly #random: Random;
  readonly #events = new Heap<PlannedEvent>((left, right) => left.at - right.at);
  readonly #pools: ElasticPool[];
  readonly #machines = new Map<string, Machine>();
  readonly #moves: Move[] = [];
  readonly #deaths: Move[] = [];
  #machineSeconds = 0;
  #fetched = 0;
  #most = 0;
  /** Something has happened since the policy looked; and if not, how long until it looks again. */
  #isNews = true;
  #quietSeconds = lookSeconds;

  constructor(trace: readonly SimTask[], options: ElasticOptions) {
    this.#options = options;
    const { profile, pools, seed } = options;
    this.#random = seededRandom(seed);
    this.#work = new Work(
      trace,
      { profile, preempts: false },
      {
        onArrival: () => (this.#isNews = true),
        onStart: ({ uid }, bound) => {
          this.#fork.set(bound);
          this.#machines.get(bound.spec.nodeName ?? '')?.tasks.add(uid);
        },
        onEnd: ({ uid }, node) => {
          this.#isNews = true;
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
      coming: new Set(),
    }));
  }

  run(): ElasticResult {
    const work = this.#work;
    const { untilSeconds } = this.#options;
    let looked = Number.NEGATIVE_INFINITY;
    for (let at = work.seconds; at <= untilSeconds; at = this.#nextMoment(looked)) {
      for (let next = this.#events.peek(); next && next.at <= at; next = this.#events.peek()) {
        this.#events.pop();
        next.act();
      }
      work.passTo(at);
      if (at < this.#lookDue(looked)) continue;
      looked = at;
      this.#quietSeconds = this.#isNews ? lookSeconds : Math.min(longestPauseSeconds, 2 * this.#quietSeconds);
      this.#isNews = false;
      this.#look();
    }
    for (const name of this.#machines.keys()) this.#remove(name, untilSeconds);
    return {
      fates: [...work.fates.values()],
      machineSeconds: this.#machineSeconds,
      fetched: this.#fetched,
      mostMachines: this.#most,
      moves: this.#moves,
      deaths: this.#deaths,
    };
  }

  #lookDue(looked: number): number {
    const isAwaiting = this.#pools.some(({ coming }) => coming.size > 0);
    return looked + (this.#isNews || isAwaiting ? lookSeconds : this.#quietSeconds);
  }

  #nextMoment(looked: number): number {
    const next = this.#events.peek()?.at ?? Number.POSITIVE_INFINITY;
    return Math.min(this.#work.nextMoment(), next, this.#lookDue(looked));
  }

  #look(): void {
    const nowMs = this.#work.seconds * 1000;
    const waiting = [...this.#work.core.queue.waiting()];
    const decisions = this.#policy.look({ pools: this.#pools, waiting, nowMs });
    for (const pool of this.#pools) {
      const { wanted, leaving } = decisions.get(pool.name) ?? pool;
      const told = leaving.filter((name) => !pool.leaving.includes(name));
      Object.assign(pool, { wanted, leaving });
      for (const name of told) this.#empty(name);
    }
    this.#work.decide();
    for (const pool of this.#pools) {
      for (const name of pool.leaving) this.#remove(name, this.#work.seconds);
      for (let lacking = this.#lackingOf(pool); lacking > 0; lacking--) this.#fetch(pool);
    }
  }

  /** As the controller of pools counts. */
  #lackingOf(pool: ElasticPool): number {
    const { coming, wanted, max, nodes, arrivalSeconds } = pool;
    const awaitedSeconds = [...coming].map(({ since }) => this.#work.seconds - since);
    const lacking = machinesLacking({
      missing: wanted - membersOf(pool).length,
      awaitedSeconds,
      arrivalSeconds,
    });
    return Math.min(lacking, max - nodes.length - coming.size);
  }

  #fetch(pool: ElasticPool): void {
    const { arrivalSeconds, lostArrivals = 0 } = this.#options;
    const asked = { since: this.#work.seconds };
    pool.coming.add(asked);
    const takes = arrivalSeconds * (0.75 + this.#random.next() / 2);
    const isLost = this.#random.next() < lostArrivals;
    this.#events.push({
      at: this.#work.seconds + (isLost ? pool.arrivesWithinMs / 1000 : takes),
      act: () => {
        pool.coming.delete(asked);
        this.#isNews = true;
        if (isLost) return;
        pool.arrivalSeconds = arrivalSecondsAfter(pool.arrivalSeconds, takes);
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

  /** Nothing goes there any more, and whoever is there leaves. */
  #empty(name: string): void {
    const machine = this.#machines.get(name);
    if (!machine) return;
    const { node, tasks } = machine;
    this.#setNode({ ...node, spec: { ...node.spec, unschedulable: true } });
    for (const uid of [...tasks]) this.#moves.push(this.#displace(uid));
  }

  #displace(uid: string): Move {
    const fate = this.#work.fates.get(uid)!;
    const seconds = this.#work.seconds - (fate.placedAt ?? 0);
    this.#work.displace(uid);
    return { fate, seconds };
  }

  #die(name: string): void {
    const machine = this.#machines.get(name);
    if (!machine) return;
    this.#isNews = true;
    this.#remove(name, this.#work.seconds);
    for (const uid of machine.tasks) this.#deaths.push(this.#displace(uid));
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
