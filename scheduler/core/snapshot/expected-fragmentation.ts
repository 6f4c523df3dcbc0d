/**
 * Computes expected fragmentation (Weng et al., USENIX ATC'23). This is the amount of a node's free GPU
 * capacity that a random task from the workload could not use. Amounts are in thousandths of a GPU.
 *
 * The workload is modeled as a list of typical tasks, which represent its most common resource requests. The
 * unusable capacity is computed for each typical task:
 * - If the task does not fit on the node, all free GPU capacity is unusable.
 * - If the task fits, the unusable part is the free capacity of each GPU that has less free than the task
 *   needs.
 *
 * The result is the mean over the typical tasks, weighted by their frequency.
 */

export interface TypicalTask {
  cpuMilli: number;
  /**
   * The number of GPUs that the task needs. For example, a task that needs half of one GPU has `gpus: 1` and
   * `gpuMilli: 500`.
   */
  gpus: number;
  gpuMilli: number;
  /**
   * How common this kind of task is in the cluster, as a fraction from 0 to 1.
   *
   * The fractions in a list of typical tasks can add up to less than 1. A list is built for particular nodes,
   * and omits the kinds of task that cannot use the GPUs of those nodes.
   */
  share: number;
}

/**
 * GPU fragmentation is estimated from the most common combinations of resource requests. Combinations are
 * included, most common first, until they account for this fraction of all tasks. Rarer combinations are
 * ignored.
 */
const popularity = 0.95;

/**
 * Returns the most common task shapes (combinations of resource requests), with their frequencies normalized
 * to sum to 1.
 */
export function typicalShares<T extends { count: number }>(shapes: Iterable<T>): [T, number][] {
  const frequent = [...shapes].sort((left, right) => right.count - left.count);
  const all = frequent.reduce((sum, { count }) => sum + count, 0);
  const typical: T[] = [];
  let total = 0;
  for (const shape of frequent) {
    if (total >= popularity * all) break;
    typical.push(shape);
    total += shape.count;
  }
  return typical.map((shape) => [shape, shape.count / total]);
}

/**
 * Computes how much of a node's free GPU capacity the most common kinds of task (`typicals`) cannot use.
 * Nodes can share one instance of this class if they allow the same kinds of task to run.
 */
export class ExpectedFragmentation {
  readonly #typicals: readonly (TypicalTask & { size: number })[];
  readonly #useless: number;
  /**
   * The distinct amounts that the cluster's most common kinds of task request per GPU, in thousandths of a
   * GPU. For example, [500, 1000] means that some request half a GPU and the others request whole GPUs.
   */
  readonly #sizes: readonly number[];
  /**
   * For each per-GPU amount that typical tasks request, such as half a GPU, the number of GPUs on the current
   * node that have that much free. A task that needs two whole GPUs, for example, fits only if the number for
   * a whole GPU is at least 2. The array is reused for every node, to avoid allocations.
   */
  readonly #devices: Int32Array;
  readonly #scraps: Int32Array;

  constructor(typicals: readonly TypicalTask[]) {
    this.#sizes = [...new Set(typicals.map(({ gpuMilli }) => gpuMilli))];
    this.#typicals = typicals.map((one) => ({ ...one, size: this.#sizes.indexOf(one.gpuMilli) }));
    this.#useless = 1 - typicals.reduce((sum, { share }) => sum + share, 0);
    this.#devices = new Int32Array(this.#sizes.length);
    this.#scraps = new Int32Array(this.#sizes.length);
  }

  /**
   * Returns how much of a node's free GPU capacity a typical task could not use, in thousandths of a GPU.
   * `cpuFree` is the node's free CPU in millicores. `free` holds the free capacity of each GPU, also in
   * thousandths.
   */
  of(cpuFree: number, free: ArrayLike<number>): number {
    const all = this.#countDevices(free);
    if (all === 0) return 0;
    let amount = this.#useless * all;
    for (const { cpuMilli, gpus, share, size } of this.#typicals) {
      const takes = cpuFree >= cpuMilli && this.#devices[size]! >= gpus;
      amount += share * (takes ? this.#scraps[size]! : all);
    }
    return amount;
  }

  /**
   * Prepares the fragmentation calculation for one node, and returns the total free capacity of its GPUs.
   *
   * For each GPU request size, it records how many GPUs have room for the request, and how much free capacity
   * is wasted on the remaining GPUs. For example, take two GPUs that are 70% and 20% free. For a request of
   * half a GPU, one GPU has room and 20% of a GPU is wasted.
   */
  #countDevices(free: ArrayLike<number>): number {
    let all = 0;
    for (let device = 0; device < free.length; device++) all += free[device]!;
    for (let size = 0; size < this.#sizes.length; size++) {
      const wanted = this.#sizes[size]!;
      let devices = 0;
      let scraps = 0;
      for (let device = 0; device < free.length; device++) {
        if (free[device]! >= wanted) devices++;
        else scraps += free[device]!;
      }
      this.#devices[size] = devices;
      this.#scraps[size] = scraps;
    }
    return all;
  }
}
