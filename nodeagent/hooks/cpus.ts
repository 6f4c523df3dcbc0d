/** Sets the container's cpuset on nodes with the static CPU policy. */
import type { StartHook } from './hook.ts';

export const cpusHook: StartHook = async ({ node, record, container, containerRecord, spec }) => {
  if (!node.cpus || !spec.limits) return undefined;
  const cpus = await node.cpus.assign(record, container, containerRecord);
  if (cpus === undefined)
    return {
      reason: 'CpusTaken',
      message: `not enough free CPUs on node ${node.name} to give container ${container.name} exclusive CPUs`,
    };
  spec.limits = { ...spec.limits, cpus };
  return undefined;
};
