/**
 * Parses Alibaba's "openb" GPU cluster traces (clusterdata, cluster-trace-gpu-v2023), which are CSV files.
 * `gantry simulate` and the GPU benchmarks read them. A task's resource requests are called its shape.
 */
import type { Row, Table } from './table.ts';

export interface GpuNode {
  name: string;
  cpuMilli: number;
  memoryMib: number;
  gpus: number;
  model: string;
}

/** A task's resource requests. */
export interface GpuShape {
  cpuMilli: number;
  memoryMib: number;
  /** The number of GPUs, or 0 for a task that needs none. */
  gpus: number;
  /** How much of each GPU the task needs, in thousandths of a GPU. Always 1000 for a multi-GPU task. */
  gpuMilli: number;
  /** The GPU models that the task can run on. Empty means any model. */
  models: readonly string[];
}

export const openbNodeColumns = { texts: ['sn', 'model'], numbers: ['cpu_milli', 'memory_mib', 'gpu'] };
export const openbTaskColumns = {
  texts: ['name', 'gpu_spec'],
  numbers: ['cpu_milli', 'memory_mib', 'num_gpu', 'gpu_milli'],
};

export function openbNode(table: Table, row: Row): GpuNode {
  return {
    name: table.text(row, 'sn') ?? '',
    cpuMilli: table.count(row, 'cpu_milli'),
    memoryMib: table.count(row, 'memory_mib'),
    gpus: table.count(row, 'gpu'),
    model: table.text(row, 'model') ?? '',
  };
}

export function openbShape(table: Table, row: Row): GpuShape {
  return {
    cpuMilli: table.count(row, 'cpu_milli'),
    memoryMib: table.count(row, 'memory_mib'),
    gpus: table.count(row, 'num_gpu'),
    gpuMilli: table.count(row, 'gpu_milli'),
    models: (table.text(row, 'gpu_spec') ?? '').split('|').filter((model) => model !== ''),
  };
}
