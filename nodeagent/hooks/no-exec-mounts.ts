/** Forbids running programs from the mounts that the container's settings name. Must run after the volumes hook. */
import { containerSettingsOf } from '../../api/kinds/tasks/container-settings.ts';
import type { StartHook } from './hook.ts';

export const noExecMountsHook: StartHook = async ({ record, container, driver, node, spec }) => {
  const { noExecMounts: paths } = containerSettingsOf(record.task, container.name);
  if (!paths) return undefined;
  if (driver !== 'oci')
    return {
      reason: 'CreateContainerConfigError',
      message: `cannot mount ${paths[0]} with noexec: node ${node.name} has the driver ${driver}, and only oci can`,
    };
  for (const mount of spec.mounts ?? []) if (paths.includes(mount.destination)) mount.noExec = true;
  return undefined;
};
