/** The resources, labels and condition with which a node describes its GPUs. */
import type { ResourceAmounts } from '../../meta/quantity.ts';

export const nvidiaGpu = 'nvidia.com/gpu';

/** The labels that the agent sets. They have the meaning that NVIDIA's GPU feature discovery gives them. */
export const gpuLabels = {
  product: 'nvidia.com/gpu.product',
  /** The memory of one GPU in MiB. If the node's GPUs differ, that of the smallest. */
  memory: 'nvidia.com/gpu.memory',
  count: 'nvidia.com/gpu.count',
  /** The chart of NVIDIA's device plugin selects nodes by this label. */
  present: 'nvidia.com/gpu.present',
} as const;

/** The product label of a node with several models. A task there may get any of them. */
export const mixedProduct = 'MIXED';

/** The node condition that is False while some GPUs are out of service. Only nodes with GPUs have it. */
export const gpusHealthyCondition = 'GPUsHealthy';

/** Returns whether a resource counts whole GPUs or MIG instances, as `amd.com/gpu` does. */
export function isGpuResource(name: string): boolean {
  return name.endsWith('/gpu') || name.startsWith('nvidia.com/mig-');
}

/** Returns the number of whole GPUs and MIG instances among some resources. */
export function wholeGpus(amounts: ResourceAmounts): number {
  return Object.entries(amounts).reduce((sum, [name, count]) => sum + (isGpuResource(name) ? count : 0), 0);
}
