/**
 * `hostPath` and `local` volumes, which are paths on the node. A whole hostPath in a task's spec is mounted
 * directly, with its submounts (docs/design/0057).
 */

import { type FileHandle, readlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { PersistentVolume } from '../../../api/kinds/resources.ts';
import { pathOfVolume } from '../../../api/kinds/storage/volume-names.ts';
import { machinePathsAnnotation } from '../../../api/kinds/tasks/compose-annotations.ts';
import type { HostPathType } from '../../../api/kinds/tasks/volume-types/host-path.ts';
import type { NodeFacts } from '../../node/node-facts.ts';
import { isAtOrBelow } from '../../runtime/oci/node-files.ts';
import { kubeletPath, openNodePath } from '../host-root.ts';
import { shareDirectory } from '../mount-modes.ts';
import type { Mounter } from '../mounter.ts';
import { handlePath } from '../safe-path.ts';
import { bindOpened } from './mount-sources.ts';
import type { MountSource, OpenRequest, VolumePlugin } from './volume-plugin.ts';

export const hostPath: VolumePlugin<'hostPath'> = {
  inline: {
    async open({ node, record, source }, request) {
      const { subPath, readOnly } = request;
      // Only inline volumes may bypass the allowlist, as they need a privileged namespace. Any namespace can have
      // claims.
      const allowsAny = node.allowsAnyHostPath === true;
      const isOfMachine = record.task.metadata.annotations?.[machinePathsAnnotation] === 'true';
      const settings = isOfMachine ? { ...node, hostRoot: '/' } : node;
      const handle = await openNodePath({ ...source, subPath, readOnly }, settings, { allowsAny });
      return {
        ...(await (subPath ? bindOpened(handle, request) : openWhole(handle, node, request))),
        volume: 'hostPath',
      };
    },
    needsHostUsers: () => true,
  },
  mounter: () => pathMounter('hostPath', ({ spec }) => (spec.hostPath?.['type'] ?? '') as HostPathType),
};

export const local: VolumePlugin<'local'> = { mounter: () => pathMounter('local', () => 'Directory') };

/** Serves the PersistentVolumes that are not tied to one node. The path exists already, so nothing is mounted. */
function pathMounter(type: string, hostPathTypeOf: (volume: PersistentVolume) => HostPathType): Mounter {
  return {
    types: () => [type],
    async mount({ volume }) {
      const path = pathOfVolume(volume);
      if (path === undefined) throw new Error('its path must be an absolute path below / without ..');
      return { path, hostPathType: hostPathTypeOf(volume) };
    },
  };
}

/** Returns the real path of an open hostPath, and closes the handle. */
async function openWhole(
  handle: FileHandle,
  node: NodeFacts,
  { propagation }: OpenRequest,
): Promise<MountSource> {
  const source = await readlink(handlePath(handle)).finally(() => handle.close());
  // The agent changes the propagation only of its own directories, whose mounts it removes with the node.
  const isOwn = node.ownDirectories?.some((directory) => isAtOrBelow(dirname(source), directory));
  if (propagation && isOwn) {
    // Share /var/lib/kubelet first. CSI drivers mount different parts of it, and a parent cannot be shared after
    // its child.
    const kubelet = join(node.hostRoot ?? '/', kubeletPath);
    if (isAtOrBelow(source, kubelet)) await shareDirectory(kubelet);
    await shareDirectory(source);
  }
  return { source, origin: source };
}
