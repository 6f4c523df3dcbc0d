/** Mounts `nfs` volumes with the node's mount.nfs. The tasks of a node share one mount of each volume. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type NfsSource, nfsCauses, nfsHostOf, nfsOptionCauses } from '../../api/kinds/tasks/nfs-source.ts';
import { urlHost } from '../../lib/ip-address.ts';
import { toolEnvironment, tryCommand } from '../command.ts';
import { isBrokenMount } from './mount-probes.ts';
import type { Mounter, VolumeUse } from './mounter.ts';
import { isMountPoint, unmountAt } from './task-directory.ts';

const program = 'mount.nfs';

export const nfsMounter: Mounter = {
  types: () =>
    toolEnvironment.PATH.split(':').some((directory) => existsSync(join(directory, program))) ? ['nfs'] : [],

  async mount(use, signal) {
    const { server, path, readOnly = false } = use.volume.spec.nfs as unknown as NfsSource;
    // The mount of an export that was recreated on the server has stale file handles for good.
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
export function nfsArguments({ volume, mountPoint }: Pick<VolumeUse, 'volume' | 'mountPoint'>): string[] {
  const { nfs = {}, mountOptions = [] } = volume.spec;
  const [cause] = [...nfsCauses(nfs, 'nfs'), ...nfsOptionCauses(mountOptions, 'mountOptions')];
  if (cause) throw new Error(`${cause.field}: ${cause.message}`);
  const { server, path, readOnly } = nfs as unknown as NfsSource;
  // The agent retries and reports each failure. Without retry=0, mount.nfs would retry silently for two minutes.
  const options = ['retry=0', ...mountOptions, ...(readOnly ? ['ro'] : []), 'nosuid', 'nodev'];
  return [`${urlHost(nfsHostOf(server))}:${path}`, mountPoint, '-o', options.join(',')];
}
