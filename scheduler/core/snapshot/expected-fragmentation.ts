/**
 * Computes expected fragmentation (Weng et al., USENIX ATC'23). This is the amount of a node's free GPU
 * capacity that a random task from the workload could not use. Amounts are in thousandths of a GPU.
 *
 * The workload is modeled as a list of typical tasks, which represent its most common resource requests. If a
 * typical task does not fit on the node, all free GPU capacity is unusable for it. If it fits, only the free
 * capacity of GPUs that are too full for it is unusable. The result is the mean over the typical tasks,
 * weighted by their frequency.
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
   * The fraction of the workload's tasks that have these resource requests. When the scheduler evaluates a
   * node, it leaves out the tasks that cannot use the node's GPUs. The fractions of the remaining tasks can
   * therefore sum to less than 1.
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
 * Computes how much of a node's free GPU capacity is unusable for the workload's most common tasks
 * (`typicals`). Several nodes can share one instance of this class if the same subset of those tasks may run
 * on each of them.
 */
export class ExpectedFragmentation {
  readonly #typicals: readonly (TypicalTask & { size: number })[];
  readonly #useless: number;
  /**
   * The distinct sizes of the GPU requests of the workload's most common tasks. A size is the amount that a
   * task requests from a single GPU, in thousandths of a GPU.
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
   * Returns a node's expected fragmentation, given its free millicores and the free thousandths of each GPU.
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
   * Computes two values for each size of GPU request. `#devices` gets the number of GPUs that have enough
   * free capacity for the request. `#scraps` gets the total free capacity of the other GPUs. Returns the
   * total free capacity of all GPUs.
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
