/**
 * Computes the expected GPU fragmentation (see expected-fragmentation.ts) for the simulated cluster of
 * gpu-study.ts. In that cluster, tasks can require specific GPU models.
 */
import {
  ExpectedFragmentation,
  typicalShares,
} from '../../../scheduler/core/snapshot/expected-fragmentation.ts';
import type { GpuShape } from '../../../scheduler/sim/openb.ts';
import { type GpuCluster, maxGpus } from './gpu-cluster.ts';

export class Fragmentation {
  readonly #shares: readonly (readonly [GpuShape, number])[];
  readonly #byModel = new Map<string, ExpectedFragmentation>();

  constructor(workload: readonly GpuShape[]) {
    this.#shares = typicalShares(countedShapes(workload)).map(([{ shape }, share]) => [shape, share]);
  }

  of(cluster: GpuCluster, node: number): number {
    return this.#expectedOn(cluster, node).of(cluster.cpuFree[node]!, devicesOf(cluster, node));
  }

  /**
   * Returns how much of the node's free GPU capacity a typical task could not use (its expected
   * fragmentation), after one more task is placed there. `shape` holds the requests of the task to place. If
   * that task uses a single GPU, `device` identifies the GPU.
   */
  afterPlacing(
    cluster: GpuCluster,
    node: number,
    { shape, device }: { shape: GpuShape; device: number },
  ): number {
    const left = devicesOf(cluster, node).slice();
    takeDevices(left, { shape, device });
    return this.#expectedOn(cluster, node).of(cluster.cpuFree[node]! - shape.cpuMilli, left);
  }

  #expectedOn({ models }: GpuCluster, node: number): ExpectedFragmentation {
    const model = models[node]!;
    let expected = this.#byModel.get(model);
    if (!expected) this.#byModel.set(model, (expected = new ExpectedFragmentation(this.#usableOn(model))));
    return expected;
  }

  #usableOn(model: string) {
    return this.#shares
      .filter(([{ gpus, models }]) => gpus > 0 && (models.length === 0 || models.includes(model)))
      .map(([{ cpuMilli, gpus, gpuMilli }, share]) => ({ cpuMilli, gpus, gpuMilli, share }));
  }
}

function devicesOf({ deviceFree, gpuCount }: GpuCluster, node: number): Int16Array {
  const first = node * maxGpus;
  return deviceFree.subarray(first, first + gpuCount[node]!);
}

function takeDevices(
  free: Int16Array,
  { shape: { gpus, gpuMilli }, device }: { shape: GpuShape; device: number },
): void {
  if (gpus === 1) free[device]! -= gpuMilli;
  else
    for (let at = 0, missing = gpus; missing > 0; at++) {
      if (free[at]! < gpuMilli) continue;
      free[at]! -= gpuMilli;
      missing--;
    }
}

/**
 * Counts how often each kind of task occurs, in order to find the most common kinds for the estimate of GPU
 * fragmentation. Tasks are of the same kind if they request the same CPU, GPUs and GPU models. Memory is
 * ignored, because the estimate does not take it into account.
 */
function countedShapes(workload: readonly GpuShape[]): Iterable<{ shape: GpuShape; count: number }> {
  const counts = new Map<string, { shape: GpuShape; count: number }>();
  for (const shape of workload) {
    const key = `${shape.cpuMilli}/${shape.gpuMilli}/${shape.gpus}/${shape.models.join('|')}`;
    const known = counts.get(key);
    if (known) known.count++;
    else counts.set(key, { shape, count: 1 });
  }
  return counts.values();
}
