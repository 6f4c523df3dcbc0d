/**
 * Turns hostPath mounts of device files into devices that the container may open. Pod Security and the node have
 * already allowed the task to write to these paths. Must run after the volumes hook.
 */
import { lstat, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { containerSettingsOf } from '../../api/kinds/tasks/container-settings.ts';
import type { DeviceNode } from '../cpus-and-devices/cdi-spec.ts';
import type { StartHook } from './hook.ts';

export const hostDevicesHook: StartHook = async ({ record, container, node, spec }) => {
  for (const { mountPath, permissions } of containerSettingsOf(record.task, container.name).devices ?? []) {
    const mount = spec.mounts?.find(({ destination }) => destination === mountPath);
    const isAllowed = mount?.volume === 'hostPath' && !mount.readOnly && mount.source.startsWith('/dev/');
    const deviceNodes = isAllowed ? await devicesAt(mount.source, { path: mountPath, permissions }) : [];
    if (deviceNodes.length === 0)
      return {
        reason: 'CreateContainerConfigError',
        message: `${mountPath} must be a writable hostPath mount of a device below /dev of node ${node.name}`,
      };
    spec.mounts = (spec.mounts ?? []).filter((other) => other !== mount);
    spec.deviceEdits = [...(spec.deviceEdits ?? []), { deviceNodes }];
  }
  return undefined;
};

/** As in Docker, a directory stands for all devices below it, and each keeps its owner and mode. */
async function devicesAt(hostPath: string, target: DeviceNode): Promise<DeviceNode[]> {
  const found = await lstat(hostPath);
  if (found.isCharacterDevice() || found.isBlockDevice())
    return [{ ...target, hostPath, fileMode: found.mode & 0o777, uid: found.uid, gid: found.gid }];
  const names = found.isDirectory() ? await readdir(hostPath) : [];
  const below = names.map((name) =>
    devicesAt(join(hostPath, name), { ...target, path: join(target.path, name) }),
  );
  return (await Promise.all(below)).flat();
}
