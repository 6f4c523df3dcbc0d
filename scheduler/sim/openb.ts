/**
 * Parses Alibaba's "openb" GPU cluster traces (clusterdata, cluster-trace-gpu-v2023), which are CSV files.
 * The resulting nodes and tasks are the input of the GPU scheduling simulation in gpu-study.ts. Tasks with
 * equal resource requests share one object that describes those requests (their shape).
 */
import { countOf, parseCsv } from './csv.ts';
import type { GpuNode, GpuShape } from './gpu-cluster.ts';

/**
 * Parses the node list of an openb trace (Alibaba's GPU cluster trace). If a line is invalid, throws ApiError
 * BadRequest with the line number.
 */
export function openbNodes(text: string, name: string): GpuNode[] {
  const columns = ['sn', 'cpu_milli', 'memory_mib', 'gpu', 'model'];
  return parseCsv(text, name, columns).map((record, index) => {
    const place = `${name}:${index + 2}`;
    return {
      name: record['sn'] ?? '',
      cpuMilli: countOf(record, 'cpu_milli', place),
      memoryMib: countOf(record, 'memory_mib', place),
      gpus: countOf(record, 'gpu', place),
      model: record['model'] ?? '',
    };
  });
}

/**
 * Parses the task list of an openb trace (Alibaba's GPU cluster trace), and returns the tasks in file order.
 * If a line is invalid, throws ApiError BadRequest with the line number.
 */
export function openbTasks(text: string, name: string): GpuShape[] {
  const shapes = new Map<string, GpuShape>();
  const columns = ['name', 'cpu_milli', 'memory_mib', 'num_gpu', 'gpu_milli'];
  return parseCsv(text, name, columns).map((record, index) => {
    const place = `${name}:${index + 2}`;
    const shape: GpuShape = {
      cpuMilli: countOf(record, 'cpu_milli', place),
      memoryMib: countOf(record, 'memory_mib', place),
      gpus: countOf(record, 'num_gpu', place),
      gpuMilli: countOf(record, 'gpu_milli', place),
      models: (record['gpu_spec'] ?? '').split('|').filter((model) => model !== ''),
    };
    const key = JSON.stringify(shape);
    const known = shapes.get(key);
    if (!known) shapes.set(key, shape);
    return known ?? shape;
  });
}
