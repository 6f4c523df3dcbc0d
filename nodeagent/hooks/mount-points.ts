/**
 * Creates the mount points of mounts that are nested in a read-only volume, where the container runtime
 * cannot create them. Must run after all hooks that add mounts. It never writes to a path of the node, such
 * as a hostPath.
 */
import { stat, writeFile } from 'node:fs/promises';
import { basename, dirname, relative, resolve } from 'node:path';
import { undefinedIfCode } from '../../lib/errors.ts';
import { isAtOrBelow } from '../runtime/oci/node-files.ts';
import type { BindMount } from '../runtime/runtime.ts';
import { pinDirectories } from '../volumes/projected-files.ts';
import { handlePath, openBelow } from '../volumes/safe-path.ts';
import type { StartHook } from './hook.ts';

export const mountPointsHook: StartHook = async ({ spec }) => {
  const mounts = (spec.mounts ?? []).map((mount) => ({
    ...mount,
    destination: resolve('/', mount.destination),
  }));
  for (const mount of mounts) {
    const parent = parentOf(mount, mounts);
    if (!parent?.readOnly || (parent.volume !== 'projected' && parent.volume !== 'directory')) continue;
    const path = relative(parent.destination, mount.destination);
    const isDirectory = (await stat(mount.source)).isDirectory();
    if (parent.volume === 'projected')
      await pinDirectories(parent.source, isDirectory ? path : dirname(path));
    // Ignore a file or symlink that is already at the path. The runtime mounts over it or reports why it cannot.
    await createMountPoint(parent.source, path, isDirectory).catch(
      undefinedIfCode('EEXIST', 'ELOOP', 'ENOTDIR'),
    );
  }
  return undefined;
};

/** Returns the innermost mount that contains the mount's destination. */
function parentOf({ destination }: BindMount, mounts: readonly BindMount[]): BindMount | undefined {
  return mounts
    .filter((other) => isAtOrBelow(dirname(destination), other.destination))
    .sort((a, b) => b.destination.length - a.destination.length)[0];
}

/** Never follows a symlink, because another container may be able to write to the volume. */
async function createMountPoint(volume: string, path: string, isDirectory: boolean): Promise<void> {
  const directory = await openBelow(volume, isDirectory ? path : dirname(path), { create: true });
  try {
    if (!isDirectory) await writeFile(`${handlePath(directory)}/${basename(path)}`, '', { flag: 'wx' });
  } finally {
    await directory.close();
  }
}
