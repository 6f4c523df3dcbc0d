/** Computes the resources that a task is charged for in `gantry usage`. */
import { resourceAmounts } from '../../meta/quantity.ts';
import type { Task } from './task.ts';
import { taskRequests } from './task-request.ts';

/** CPU in millicores and memory in bytes. */
interface Amounts {
  cpu: number;
  memory: number;
}

/** Returns the task's requests and, if it has been measured, its median usage. */
export function accountedResources({ spec, status }: Task): { reserved: Amounts; used?: Amounts } {
  const { cpu = 0, memory = 0 } = taskRequests(spec);
  const used = status.usage && resourceAmounts(status.usage.p50);
  return {
    reserved: { cpu, memory },
    ...(used ? { used: { cpu: used['cpu'] ?? 0, memory: used['memory'] ?? 0 } } : {}),
  };
}
