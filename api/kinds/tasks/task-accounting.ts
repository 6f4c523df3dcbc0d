/** Computes the resources that a task is charged for in `gantry usage`. */
import { resourceAmounts } from '../../meta/quantity.ts';
import { wholeGpus } from '../nodes/gpus.ts';
import { gpuMilli, wholeDevice } from './devices.ts';
import type { Task } from './task.ts';
import { taskRequests } from './task-request.ts';

/** CPU in millicores and memory in bytes. */
interface Amounts {
  cpu: number;
  memory: number;
  /** Whole GPUs and shares of GPUs. Unset if there are none. */
  gpus?: number;
}

/** Returns the task's requests and, if it has been measured, its median usage. */
export function accountedResources({ spec, status }: Task): { reserved: Amounts; used?: Amounts } {
  const requests = taskRequests(spec);
  const { cpu = 0, memory = 0 } = requests;
  const gpus = wholeGpus(requests) + (requests[gpuMilli] ?? 0) / wholeDevice;
  const used = status.usage && resourceAmounts(status.usage.p50);
  return {
    reserved: { cpu, memory, ...(gpus > 0 ? { gpus } : {}) },
    ...(used ? { used: { cpu: used['cpu'] ?? 0, memory: used['memory'] ?? 0 } } : {}),
  };
}
