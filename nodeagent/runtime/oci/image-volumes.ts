/**
 * The volumes that an image declares (VOLUME): a directory each, which the container may write to though its root is
 * read-only. It begins with what the image has there, and goes with the container.
 */
import { chmod, chown, mkdir, readdir, stat } from 'node:fs/promises';
import { join, posix } from 'node:path';
import { followLinks } from '../../images/image-files.ts';
import { runStartCommand } from '../../start-command.ts';
import type { BindMount, ContainerRoot } from '../runtime.ts';

/** What is at or below a mount of the task's own stays there, where it outlives the container. */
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
      await fill(source, (await followLinks(root.rootfs, destination)) ?? '');
      return { source, destination, readOnly: false };
    }),
  );
}

/** Most are empty in the image, and have an owner all the same. */
async function fill(volume: string, from: string): Promise<void> {
  const found = await stat(from).catch(() => undefined);
  if (!found?.isDirectory()) return;
  if ((await readdir(from)).length > 0) {
    await runStartCommand('cp', ['--archive', '--reflink=auto', '--', `${from}/.`, volume]);
    return;
  }
  await chown(volume, found.uid, found.gid);
  await chmod(volume, found.mode & 0o7777);
}
