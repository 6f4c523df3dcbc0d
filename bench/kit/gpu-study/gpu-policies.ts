/**
 * GPU placement policies for simulation, taken from Weng et al. (USENIX ATC'23). A policy gives each node a
 * non-negative integer score. The highest score wins, and ties go to the first node by name. If a task
 * requests a fraction of a GPU, the policy also picks which GPU on the node to use.
 */
import type { Random } from '../../../lib/random.ts';
import type { GpuShape } from '../../../scheduler/sim/openb.ts';
import { Fragmentation } from './fragmentation.ts';
import { type GpuCluster, isShared, kindOf, maxGpus, wholeGpu } from './gpu-cluster.ts';

export interface GpuPolicy {
  readonly name: string;
  /**
   * Rates a node on which the task fits. The node with the highest score wins.
   *
   * Scores are cached as 16-bit signed integers, so they must be below 2^15. A cached score is reused until
   * the node changes, so it must depend only on the node and the task's resource requests.
   */
  score(cluster: GpuCluster, node: number, shape: GpuShape): number;
  /**
   * Picks which of the node's GPUs to use for a task that requests a fraction of a GPU. Called only after the
   * task's node has been chosen.
   */
  device(cluster: GpuCluster, node: number, shape: GpuShape): number;
  /** Picks one of the feasible nodes directly. If implemented, it is used instead of `score`. */
  pick?(feasible: readonly number[]): number;
}

/**
 * The capacity of the largest machine in the trace. Requests and free resources are normalized against it.
 */
const largest = { cpuMilli: 128_000, gpuMilli: maxGpus * wholeGpu };

/**
 * The six placement policies from the paper by Weng et al. (USENIX ATC'23). Gantry's own scheduler is
 * evaluated in production-study.ts.
 */
export const policyNames = ['Random', 'DotProd', 'GpuClustering', 'GpuPacking', 'BestFit', 'FGD'] as const;
export type PolicyName = (typeof policyNames)[number];

/**
 * Creates a GPU placement policy by name. `workload` is the expected mix of tasks. Only the FGD
 * (fragmentation gradient descent) policy uses it.
 */
export function makePolicy(name: PolicyName, workload: readonly GpuShape[], random: Random): GpuPolicy {
  switch (name) {
    case 'Random':
      return randomPolicy(random);
    case 'DotProd':
      return { name, score: dotProduct, device: tightestDevice };
    case 'GpuClustering':
      return { name, score: clustering, device: tightestDevice };
    case 'GpuPacking':
      return { name, score: packing, device: tightestDevice };
    case 'BestFit':
      return { name, score: bestFit, device: tightestDevice };
    case 'FGD':
      return fragmentationGradient(new Fragmentation(workload));
  }
}

function randomPolicy(random: Random): GpuPolicy {
  const one = (items: readonly number[]): number => items[Math.floor(random.next() * items.length)]!;
  return {
    name: 'Random',
    score: () => 0,
    pick: one,
    device: (cluster, node, shape) => one(devicesFor(cluster, node, shape)),
  };
}

/**
 * Scores a node by the dot product of the task's requests and the node's free resources. A smaller product
 * gives a higher score. This is the inverse of the alignment score in the Tetris cluster scheduler.
 */
function dotProduct(cluster: GpuCluster, node: number, { cpuMilli, gpus, gpuMilli }: GpuShape): number {
  const cpu = (cluster.cpuFree[node]! / largest.cpuMilli) * (cpuMilli / largest.cpuMilli);
  const gpu = (cluster.gpuFree[node]! / largest.gpuMilli) * ((gpus * gpuMilli) / largest.gpuMilli);
  return Math.trunc(100 * (1 - (cpu + gpu) / 2));
}

/**
 * Prefers nodes whose tasks request the same number of GPUs as this task. Among such nodes, prefers fuller
 * nodes. This follows the packing policy of the Gandiva scheduler.
 */
function clustering(cluster: GpuCluster, node: number, shape: GpuShape): number {
  if (shape.gpus === 0) return 0;
  const fullness = Math.trunc((25 * (largest.gpuMilli - cluster.gpuFree[node]!)) / largest.gpuMilli);
  const kinds = cluster.kinds[node]!;
  if (kinds.has(kindOf(shape))) return fullness + (kinds.size === 1 ? 75 : 50);
  return fullness + (kinds.size === 0 ? 25 : 0);
}

/**
 * Scores a node for the GPU packing policy. The best placement is a GPU that other tasks already share. The
 * next best is a free GPU on a node that is in use. Empty nodes come last, and those with fewer GPUs are
 * preferred.
 */
function packing(cluster: GpuCluster, node: number, shape: GpuShape): number {
  if (shape.gpus === 0) return 0;
  const untouched = cluster.devicesWith(node, wholeGpu);
  if (untouched === cluster.gpuCount[node]) return Math.max(33 - untouched, untouched);
  const free = isShared(shape)
    ? cluster.deviceFree[node * maxGpus + tightestDevice(cluster, node, shape)]!
    : wholeGpu;
  if (free === wholeGpu) return Math.max(50 - shape.gpus, 33);
  return 100 - Math.trunc(Math.trunc(free / 10) / 10);
}

/** Prefers the node with the least CPU and GPU capacity left after placement. */
function bestFit(cluster: GpuCluster, node: number, { cpuMilli, gpus, gpuMilli }: GpuShape): number {
  const cpu = (cluster.cpuFree[node]! - cpuMilli) / largest.cpuMilli;
  const gpu = (cluster.gpuFree[node]! - gpus * gpuMilli) / largest.gpuMilli;
  return Math.trunc((1 - 0.5 * cpu - 0.5 * gpu) * 100);
}

/**
 * Creates the fragmentation gradient descent policy, which prefers the placement that increases expected
 * fragmentation least.
 */
function fragmentationGradient(fragmentation: Fragmentation): GpuPolicy {
  const scoreOn = (cluster: GpuCluster, node: number, to: { shape: GpuShape; device: number }): number => {
    const grown = fragmentation.afterPlacing(cluster, node, to) - fragmentation.of(cluster, node);
    return Math.trunc(100 / (1 + Math.exp(grown / wholeGpu)));
  };
  const best = (cluster: GpuCluster, node: number, shape: GpuShape): { score: number; device: number } => {
    if (!isShared(shape)) {
      const device = shape.gpus === 1 ? devicesFor(cluster, node, shape)[0]! : 0;
      return { score: scoreOn(cluster, node, { shape, device }), device };
    }
    let found = { score: -1, device: 0 };
    for (const device of distinctDevices(cluster, node, shape)) {
      const score = scoreOn(cluster, node, { shape, device });
      if (score > found.score) found = { score, device };
    }
    return found;
  };
  return {
    name: 'FGD',
    score: (cluster, node, shape) => best(cluster, node, shape).score,
    device: (cluster, node, shape) => best(cluster, node, shape).device,
  };
}

function devicesFor({ deviceFree, gpuCount }: GpuCluster, node: number, { gpuMilli }: GpuShape): number[] {
  const devices: number[] = [];
  for (let device = 0; device < gpuCount[node]!; device++)
    if (deviceFree[node * maxGpus + device]! >= gpuMilli) devices.push(device);
  return devices;
}

/**
 * Returns the node's GPUs on which the task fits. If several GPUs have the same free capacity, only the first
 * is returned, because they would all get the same score.
 */
function distinctDevices(cluster: GpuCluster, node: number, shape: GpuShape): number[] {
  const free = (device: number): number => cluster.deviceFree[node * maxGpus + device]!;
  return devicesFor(cluster, node, shape).filter(
    (device, at, all) => all.findIndex((other) => free(other) === free(device)) === at,
  );
}

function tightestDevice(cluster: GpuCluster, node: number, shape: GpuShape): number {
  const free = (device: number): number => cluster.deviceFree[node * maxGpus + device]!;
  return devicesFor(cluster, node, shape).reduce((best, device) =>
    free(device) < free(best) ? device : best,
  );
}
