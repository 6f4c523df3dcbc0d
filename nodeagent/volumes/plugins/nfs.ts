/** `nfs` volumes, which the node mounts with its mount.nfs. The tasks of a node share one mount of each volume. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import {
  type NfsSource,
  nfsCauses,
  nfsHostOf,
  nfsOptionCauses,
} from '../../../api/kinds/tasks/volume-types/nfs.ts';
import { urlHost } from '../../../lib/ip-address.ts';
import { toolEnvironment, tryCommand } from '../../command.ts';
import { isRootless } from '../../rootless.ts';
import { isBrokenMount } from '../mount-probes.ts';
import type { Mounter, VolumeUse } from '../mounter.ts';
import { isMountPoint, unmountAt } from '../task-directory.ts';
import { openMounted } from './mount-sources.ts';
import type { VolumePlugin } from './volume-plugin.ts';

const program = 'mount.nfs';

export const nfs: VolumePlugin<'nfs'> = {
  inline: {
    toMount: ({ name, source }) => ({ name, inline: { nfs: source, accessModes: ['ReadWriteMany'] } }),
    open: openMounted,
    needsHostUsers: () => true,
  },
  mounter: () => nfsMounter,
};

export const nfsMounter: Mounter = {
  types: () =>
    toolEnvironment.PATH.split(':').some((directory) => existsSync(join(directory, program))) ? ['nfs'] : [],

  async mount(use, signal) {
    if (isRootless)
      throw new Error('only root can mount NFS, and this node is rootless; start the cluster as root');
    const { server, path, readOnly = false } = use.volume.spec.nfs as unknown as NfsSource;
    // If the export was recreated on the server, the old mount has stale file handles and never recovers.
    if (await isBrokenMount(use.mountPoint, signal)) await unmountAt(use.mountPoint);
    if (!(await isMountPoint(use.mountPoint))) {
      const { stderr } = await tryCommand(program, nfsArguments(use), { signal });
      if (!(await isMountPoint(use.mountPoint)))
        throw new Error(`NFS export ${path} of ${server}: ${stderr.trim() || `${program} mounted nothing`}`);
    }
    return { path: use.mountPoint, readOnly };
  },
};

/** Throws if the volume is invalid. Earlier releases stored NFS volumes without checking them. */
function nfsArguments({ volume, mountPoint }: Pick<VolumeUse, 'volume' | 'mountPoint'>): string[] {
  const { nfs: source = {}, mountOptions = [] } = volume.spec;
  const [cause] = [...nfsCauses(source, 'nfs'), ...nfsOptionCauses(mountOptions, 'mountOptions')];
  if (cause) throw new Error(`${cause.field}: ${cause.message}`);
  const { server, path, readOnly } = source as unknown as NfsSource;
  // The agent retries and reports each failure. Without retry=0, mount.nfs would retry silently for two minutes.
  const options = ['retry=0', ...mountOptions, ...(readOnly ? ['ro'] : []), 'nosuid', 'nodev'];
  return [`${urlHost(nfsHostOf(server))}:${path}`, mountPoint, '-o', options.join(',')];
}
