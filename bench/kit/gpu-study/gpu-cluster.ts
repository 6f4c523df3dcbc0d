/**
 * The simulated cluster of the GPU study (gpu-study.ts). It tracks each node's free CPU and memory and the
 * free thousandths of each GPU.
 *
 * Invariants: nodes are indexed in name order; free amounts are never negative; a task that requests whole
 * GPUs shares them with no other task.
 */
import type { GpuNode, GpuShape } from '../../../scheduler/sim/openb.ts';

export const wholeGpu = 1000;
export const maxGpus = 8;

export class GpuCluster {
  readonly size: number;
  readonly models: readonly string[];
  readonly gpuCount: Int32Array;
  readonly cpuFree: Float64Array;
  readonly memoryFree: Float64Array;
  /** The free GPU capacity of each node in thousandths of a GPU, summed over the node's GPUs. */
  readonly gpuFree: Int32Array;
  /**
   * The free capacity of each GPU, in thousandths of a GPU. The array has `maxGpus` consecutive entries per
   * node, in node order.
   */
  readonly deviceFree: Int16Array;
  /** The total capacity of all GPUs in the cluster, in thousandths of a GPU. */
  readonly capacity: number;
  allocated = 0;
  /**
   * A log of all placements in order, where each entry is the index of the chosen node. Caches of per-node
   * results read the new entries to find out which nodes have changed.
   */
  readonly changes: number[] = [];
  /**
   * For each node, the GPU request sizes of the tasks on it. One placement policy uses this to put tasks of
   * the same size together. A size is a string: '2' means two whole GPUs, and 'share' means any fraction of
   * one GPU.
   */
  readonly kinds: Set<string>[];

  constructor(nodes: readonly GpuNode[]) {
    const sorted = [...nodes].sort((left, right) => (left.name < right.name ? -1 : 1));
    this.size = sorted.length;
    this.models = sorted.map(({ model }) => model);
    this.gpuCount = Int32Array.from(sorted, ({ gpus }) => gpus);
    this.cpuFree = Float64Array.from(sorted, ({ cpuMilli }) => cpuMilli);
    this.memoryFree = Float64Array.from(sorted, ({ memoryMib }) => memoryMib);
    this.gpuFree = this.gpuCount.map((gpus) => gpus * wholeGpu);
    this.deviceFree = new Int16Array(this.size * maxGpus);
    this.kinds = sorted.map(() => new Set());
    for (const [node, gpus] of this.gpuCount.entries())
      this.deviceFree.fill(wholeGpu, node * maxGpus, node * maxGpus + gpus);
    this.capacity = this.gpuFree.reduce((sum, free) => sum + free, 0);
  }

  fits(node: number, { cpuMilli, memoryMib, gpus, gpuMilli, models }: GpuShape): boolean {
    if (this.cpuFree[node]! < cpuMilli || this.memoryFree[node]! < memoryMib) return false;
    if (gpus === 0) return true;
    if (this.gpuFree[node]! < gpus * gpuMilli) return false;
    if (models.length > 0 && !models.includes(this.models[node]!)) return false;
    return this.devicesWith(node, gpuMilli) >= gpus;
  }

  /**
   * Returns how many of the node's GPUs have a free share of at least `gpuMilli`, measured in thousandths of
   * a GPU.
   */
  devicesWith(node: number, gpuMilli: number): number {
    const first = node * maxGpus;
    const end = first + this.gpuCount[node]!;
    let count = 0;
    for (let device = first; device < end; device++) if (this.deviceFree[device]! >= gpuMilli) count++;
    return count;
  }

  /**
   * Places a task on a node. The caller must have checked that the task fits. If the task needs only a
   * fraction of a GPU, `device` is the index of the GPU to use. A task that needs whole GPUs gets unused
   * ones.
   */
  place(node: number, shape: GpuShape, device: number): void {
    const { cpuMilli, memoryMib, gpus, gpuMilli } = shape;
    this.cpuFree[node]! -= cpuMilli;
    this.memoryFree[node]! -= memoryMib;
    this.gpuFree[node]! -= gpus * gpuMilli;
    this.allocated += gpus * gpuMilli;
    const first = node * maxGpus;
    if (isShared(shape)) this.deviceFree[first + device]! -= gpuMilli;
    else this.#takeWhole(first, gpus);
    if (gpus > 0) this.kinds[node]!.add(kindOf(shape));
    this.changes.push(node);
  }

  #takeWhole(first: number, gpus: number): void {
    for (let device = first, missing = gpus; missing > 0; device++) {
      if (this.deviceFree[device] !== wholeGpu) continue;
      this.deviceFree[device] = 0;
      missing--;
    }
  }
}

/** Reports whether the task requests a fraction of a single GPU. */
export function isShared({ gpus, gpuMilli }: GpuShape): boolean {
  return gpus === 1 && gpuMilli < wholeGpu;
}

export function kindOf(shape: GpuShape): string {
  return isShared(shape) ? 'share' : `${shape.gpus}`;
}
