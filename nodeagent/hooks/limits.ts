/** Sets the container's cgroup limits from its resource requests and limits. */
import { diskRate } from '../../api/kinds/tasks/bandwidth.ts';
import { effectiveLimit } from '../../api/kinds/tasks/task-resources.ts';
import { containerLimits } from '../task/limits.ts';
import type { StartHook } from './hook.ts';

/**
 * The lowest memory limit that a container may have. With a lower limit, the kernel kills the container
 * before the runtime can report a useful error.
 */
const minMemoryBytes = 64 * 1024;

export const limitsHook: StartHook = async ({ container, node, record, spec }) => {
  spec.limits = containerLimits(container, node.memoryBytes, record.task.spec);
  if (diskRate(container) !== undefined) spec.syncsLayer = true;
  const { memoryBytes = minMemoryBytes } = spec.limits;
  if (memoryBytes >= minMemoryBytes) return undefined;
  const written = effectiveLimit(record.task.spec, container, 'memory')?.amount;
  return {
    reason: 'ContainerCannotRun',
    message: `the memory limit ${written} equals ${memoryBytes} bytes, which is too small to start a container (use M or Mi for megabytes; m means thousandths)`,
  };
};
