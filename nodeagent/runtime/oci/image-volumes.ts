/**
 * Creates the volumes that an image declares with VOLUME. Each volume is a directory that starts as a copy of
 * the image's content at that path. It is writable even if the root file system is read-only, and it is
 * deleted with the container.
 */
import { chmod, chown, mkdir, readdir, stat } from 'node:fs/promises';
import { join, posix } from 'node:path';
import { ifMissing } from '../../../lib/errors.ts';
import { followLinks } from '../../images/image-files.ts';
import { runStartCommand } from '../../start-command.ts';
import type { BindMount, ContainerRoot } from '../runtime.ts';

/**
 * Creates the volumes that the container's image declares, and returns their mounts. Skips a volume if one of
 * the task's own volume mounts already covers its path.
 */
export async function imageVolumes(
  { root, mounts }: { root: ContainerRoot; mounts: readonly BindMount[] },
  bundle: string,
): Promise<BindMount[]> {
  if (root.from === 'host' || !root.volumes?.length) return [];
  const isCovered = (path: string): boolean =>
    mounts.some(({ destination }) => `${path}/`.startsWith(`${posix.resolve('/', destination)}/`));
  const paths = [...new Set(root.volumes.map((path) => posix.resolve('/', path)))].sort();
  const own = paths.filter((path) => path !== '/' && !isCovered(path));
  const home = join(bundle, 'volumes');
  await mkdir(home, { mode: 0o711 });
  return Promise.all(
    own.map(async (destination, index) => {
      const source = join(home, `${index}`);
      await mkdir(source, { mode: 0o755 });
      await fill(source, followLinks(root.rootfs, destination) ?? '');
      return { source, destination, readOnly: false };
    }),
  );
}

/**
 * Copies the image's directory `from` into a volume. If that directory is empty, which is the common case,
 * only its owner and mode are copied.
 */
async function fill(volume: string, from: string): Promise<void> {
  const found = await stat(from).catch(ifMissing(undefined));
  if (!found?.isDirectory()) return;
  if ((await readdir(from)).length > 0) {
    await runStartCommand('cp', ['--archive', '--reflink=auto', '--', `${from}/.`, volume]);
    return;
  }
  await chown(volume, found.uid, found.gid);
  await chmod(volume, found.mode & 0o7777);
}
