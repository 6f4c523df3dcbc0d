/**
 * Reproduces the GPU scheduling simulation of Weng et al. (USENIX ATC'23). Tasks arrive until their requests
 * reach 130% of the GPU capacity. Each task is placed or permanently rejected, and no task finishes. The
 * result shows how much GPU capacity is allocated as the total requests grow. It is deterministic for a given
 * seed.
 *
 * Tasks with equal resource requests share cached scores, which are recomputed only for nodes that changed.
 * This gives the same result as scoring every node, and takes about a thirtieth of the work.
 */
import { type Random, shuffled } from '../../../lib/random.ts';
import { DecisionHash } from '../../../scheduler/core/snapshot/decision-hash.ts';
import type { GpuNode, GpuShape } from '../../../scheduler/sim/openb.ts';
import { GpuCluster, isShared } from './gpu-cluster.ts';
import type { GpuPolicy } from './gpu-policies.ts';

export interface GpuStudyResult {
  /**
   * A curve of GPU allocation against demand, with one entry per percent of demand. For example,
   * `allocation[100] = 95` means that 95% of the GPU capacity was allocated when the tasks submitted so far
   * had requested 100% of it. The study submits tasks until demand reaches 130%. Empty if the cluster has no
   * GPUs.
   */
  allocation: number[];
  placed: number;
  refused: number;
  decisionHash: string;
}

const unfit = -1;

/**
 * Cached node scores for one combination of resource requests. The cache remembers how many placements it has
 * `seen`, so that an update has to rescore only the nodes that received a task since then.
 */
interface ShapeScores {
  scores: Int16Array;
  seen: number;
}

/** A scheduler under test, with its own simulated cluster. */
export interface GpuScheduler {
  /**
   * `capacity` is the cluster's total GPU capacity, in thousandths of a GPU. `allocated` is the part of that
   * capacity that tasks use.
   */
  readonly capacity: number;
  readonly allocated: number;
  /** Places the task and returns its node, or undefined if no node fits. */
  schedule(shape: GpuShape): number | string | undefined;
}

export function runGpuStudy(
  nodes: readonly GpuNode[],
  arrivals: readonly GpuShape[],
  policy: GpuPolicy,
): GpuStudyResult {
  return study(new PolicyScheduler(nodes, policy), arrivals);
}

/**
 * Simulates placing the arriving GPU tasks with one scheduler. Stops early once the scheduler has rejected
 * more than `mayRefuse` tasks.
 */
export function study(
  scheduler: GpuScheduler,
  arrivals: readonly GpuShape[],
  mayRefuse = arrivals.length,
): GpuStudyResult {
  const { capacity } = scheduler;
  const hash = new DecisionHash();
  const allocation: number[] = [];
  let arrived = 0;
  let placed = 0;
  let refused = 0;
  for (const [index, shape] of arrivals.entries()) {
    const node = scheduler.schedule(shape);
    if (node !== undefined) placed++;
    else if (++refused > mayRefuse) break;
    hash.add(`${index}`, node === undefined ? undefined : `${node}`);
    arrived += shape.gpus * shape.gpuMilli;
    while (capacity > 0 && arrived * 100 >= allocation.length * capacity)
      allocation.push((100 * scheduler.allocated) / capacity);
  }
  return { allocation, placed, refused, decisionHash: hash.toString() };
}

/**
 * Enlarges the workload by adding copies of randomly chosen tasks, and then shuffles it. Tasks are added
 * until the total GPU requests reach `ratio` times the capacity.
 */
export function inflate(
  workload: readonly GpuShape[],
  { capacity, ratio, random }: { capacity: number; ratio: number; random: Random },
): GpuShape[] {
  const arrivals = [...workload];
  let asked = arrivals.reduce((sum, { gpus, gpuMilli }) => sum + gpus * gpuMilli, 0);
  if (asked === 0) return arrivals;
  while (asked < ratio * capacity) {
    const shape = workload[Math.floor(random.next() * workload.length)]!;
    asked += shape.gpus * shape.gpuMilli;
    arrivals.push(shape);
  }
  return shuffled(arrivals, random);
}

/**
 * Shuffles the nodes and renames them in the new order. The scheduler breaks ties by node name. With the
 * original names, the order of the nodes in the trace file would bias the result.
 */
export function renamed(nodes: readonly GpuNode[], random: Random): GpuNode[] {
  const digits = `${nodes.length}`.length;
  return shuffled(nodes, random).map((node, at) => ({ ...node, name: `${at}`.padStart(digits, '0') }));
}

export class PolicyScheduler implements GpuScheduler {
  readonly #cluster: GpuCluster;
  readonly #policy: GpuPolicy;
  readonly #known = new Map<GpuShape, ShapeScores>();

  constructor(nodes: readonly GpuNode[], policy: GpuPolicy) {
    this.#cluster = new GpuCluster(nodes);
    this.#policy = policy;
  }

  get capacity(): number {
    return this.#cluster.capacity;
  }

  get allocated(): number {
    return this.#cluster.allocated;
  }

  schedule(shape: GpuShape): number | undefined {
    const scores = this.#scoresOf(shape);
    const node = this.#policy.pick ? this.#pick(scores) : bestOf(scores);
    if (node === undefined) return undefined;
    this.#cluster.place(node, shape, isShared(shape) ? this.#policy.device(this.#cluster, node, shape) : 0);
    return node;
  }

  #pick(scores: Int16Array): number | undefined {
    const feasible: number[] = [];
    for (let node = 0; node < scores.length; node++) if (scores[node] !== unfit) feasible.push(node);
    return feasible.length === 0 ? undefined : this.#policy.pick?.(feasible);
  }

  #scoresOf(shape: GpuShape): Int16Array {
    const { changes, size } = this.#cluster;
    let known = this.#known.get(shape);
    if (known) {
      const changed = new Set(changes.slice(known.seen));
      for (const node of changed) known.scores[node] = this.#score(node, shape);
    } else {
      known = { scores: new Int16Array(size), seen: 0 };
      for (let node = 0; node < size; node++) known.scores[node] = this.#score(node, shape);
      this.#known.set(shape, known);
    }
    known.seen = changes.length;
    return known.scores;
  }

  #score(node: number, shape: GpuShape): number {
    return this.#cluster.fits(node, shape) ? this.#policy.score(this.#cluster, node, shape) : unfit;
  }
}

/** Returns the first node with the highest score, or undefined if no node fits. */
function bestOf(scores: Int16Array): number | undefined {
  let best = 0;
  for (let node = 1; node < scores.length; node++) if (scores[node]! > scores[best]!) best = node;
  return (scores[best] ?? unfit) === unfit ? undefined : best;
}
