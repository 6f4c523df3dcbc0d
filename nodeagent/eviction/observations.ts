/** Measures the eviction signals: the node's available memory, disk space, inodes and PIDs. */
import { statSync } from 'node:fs';
import { usageOfAllTasks } from '../cgroup/build-cgroup.ts';
import type { Cgroups } from '../cgroup/cgroups.ts';
import { availableMemoryBytes, fileSystemUsage, maxProcesses, processCount } from '../stats/machine-usage.ts';
import type { Observation } from './decide-eviction.ts';
import type { Signal } from './thresholds.ts';

export interface ObservedNode {
  cgroups: Pick<Cgroups, 'usage'>;
  cgroupParent: string;
  /** The memory limit for all tasks together. */
  memoryBytes: number;
  /** The node's total memory, including reserved memory. */
  capacityBytes: number;
  /** The limit on processes and threads for all tasks together. */
  maxProcesses: number;
  rootDirectory: string;
  imageDirectory: string;
}

/**
 * Returns the current value of each eviction signal. Free memory and free PIDs are measured both for the
 * whole machine and against the node's cgroup limit, and the smaller value is used. `imagefs.available` is
 * reported only if images are on a separate file system.
 */
export async function observe(node: ObservedNode): Promise<Partial<Record<Signal, Observation>>> {
  const { cgroups, cgroupParent, rootDirectory, imageDirectory } = node;
  const group = usageOfAllTasks(cgroups, cgroupParent);
  const [available, disk, images, processes, machineMost] = await Promise.all([
    availableMemoryBytes(),
    fileSystemUsage(rootDirectory),
    fileSystemUsage(imageDirectory),
    processCount(),
    maxProcesses(),
  ]);
  const sameDisk = statSync(rootDirectory).dev === statSync(imageDirectory).dev;
  const left = Math.max(0, node.memoryBytes - group.workingSetBytes);
  const imageSpace = { available: images.availableBytes, capacity: images.capacityBytes };
  return {
    'memory.available': { available: Math.min(left, available ?? left), capacity: node.capacityBytes },
    'nodefs.available': { available: disk.availableBytes, capacity: disk.capacityBytes },
    ...(disk.inodes > 0
      ? { 'nodefs.inodesFree': { available: disk.inodesFree, capacity: disk.inodes } }
      : {}),
    ...(sameDisk ? {} : { 'imagefs.available': imageSpace }),
    'pid.available': {
      available: Math.max(0, Math.min(node.maxProcesses - group.pids, machineMost - processes)),
      capacity: node.maxProcesses,
    },
  };
}
