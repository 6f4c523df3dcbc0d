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
   * `gpus` is the number of GPUs that the task needs. `gpuMilli` is the share that the task needs of each of
   * those GPUs, in thousandths.
   */
  gpus: number;
  gpuMilli: number;
  /**
   * The fraction of the workload's tasks that have this combination of resource requests. For a given node,
   * the fractions can sum to less than 1, because the scheduler leaves out tasks that cannot use the node's
   * GPUs.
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
   * The distinct GPU request sizes among the workload's most common tasks. A size is the share of a single
   * GPU that a task requests, in thousandths.
   */
  readonly #sizes: readonly number[];
  /**
   * Scratch buffers, indexed by GPU request size. `#devices` holds the number of GPUs that have enough free
   * capacity for the request, and `#scraps` holds the total free capacity of the GPUs that do not.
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
   * Returns the total free capacity of a node's GPUs. Also fills two arrays, each with one entry per GPU
   * request size:
   * - `#devices`: the number of GPUs that have enough free capacity for a request of that size.
   * - `#scraps`: the total free capacity of the GPUs that do not.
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
