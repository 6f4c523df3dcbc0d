/**
 * The mounter of `hostPath` and `local` PersistentVolumes that are not tied to one node. The path is on the node
 * already, so there is nothing to mount.
 */
import { pathOfVolume } from '../../api/kinds/storage/volume-names.ts';
import type { HostPathType } from '../../api/kinds/tasks/task-volumes.ts';
import type { Mounter } from './mounter.ts';

export const pathMounter: Mounter = {
  types: () => ['hostPath', 'local'],

  async mount({ volume }) {
    const path = pathOfVolume(volume);
    if (path === undefined) throw new Error('its path must be an absolute path below / without ..');
    const hostPath = volume.spec.hostPath as { type?: HostPathType } | undefined;
    return { path, hostPathType: hostPath ? (hostPath.type ?? '') : 'Directory' };
  },
};
