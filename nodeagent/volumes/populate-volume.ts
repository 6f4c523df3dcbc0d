/**
 * Copies a directory of an image into an empty volume, with its owners and modes, as Docker does.
 *
 * Invariant: nothing outside the volume is written, and no existing file is replaced. Another container may
 * change the volume meanwhile, so every path in it is one name below an open directory, and no link is followed.
 */
import { constants, createReadStream, type Stats } from 'node:fs';
import {
  type FileHandle,
  lchown,
  lstat,
  mkdir,
  open,
  readdir,
  readlink,
  rename,
  rmdir,
  symlink,
  unlink,
  writeFile,
} from 'node:fs/promises';
import { join } from 'node:path';
import { ifMissing, undefinedIfCode } from '../../lib/errors.ts';
import { KeyedQueue } from '../../lib/keyed-queue.ts';
import { applyFsGroup } from './volume-group.ts';

/** A directory that exists until the copy is complete, so that an interrupted copy continues. */
export const unfinishedMarker = '.gantry-populating';

/** The most data to copy. Hard links and sparse files are expanded, so a copy can be much larger than its image. */
const maxGiB = 2;

interface PopulateOptions {
  fsGroup?: number | undefined;
  isCancelled?: () => boolean;
}

const copies = new KeyedQueue();

export async function populateVolume(
  volume: string,
  from: string,
  options: PopulateOptions = {},
): Promise<void> {
  const stats = await lstat(from).catch(ifMissing(undefined));
  if (!stats?.isDirectory()) return;
  await inDirectory(volume, async (root) => {
    const { dev, ino } = await root.stat();
    await copies.run(`${dev}:${ino}`, async () => {
      const names = (await readdir(below(root, '.'))).filter((name) => name !== 'lost+found');
      const marker = below(root, unfinishedMarker);
      if (names.length > 0 && !names.includes(unfinishedMarker)) return;
      if ((await treeBytes(from)) > maxGiB * 2 ** 30)
        throw new Error(
          `the files are larger than ${maxGiB} GiB; set the mount's nocopy option to start with an empty volume`,
        );
      if (names.length === 0) await mkdir(marker, 0o700);
      await inDirectory(marker, (staging) => copyChildren(from, root, below(staging, 'file'), options));
      await copyPermissions(root, stats);
      if (options.fsGroup !== undefined) await applyFsGroup(volume, options.fsGroup);
      await rmdir(marker);
    });
  });
}

async function treeBytes(path: string): Promise<number> {
  const stats = await lstat(path);
  let bytes = Math.max(stats.size, stats.blocks * 512);
  if (stats.isDirectory()) for (const name of await readdir(path)) bytes += await treeBytes(join(path, name));
  return bytes;
}

const below = ({ fd }: FileHandle, name: string): string => `/proc/self/fd/${fd}/${name}`;

async function inDirectory(path: string, use: (directory: FileHandle) => Promise<void>): Promise<void> {
  const directory = await open(path, constants.O_DIRECTORY | constants.O_NOFOLLOW);
  await use(directory).finally(() => directory.close());
}

/** Each file is written at `staged` and then renamed, so a file that exists is complete. */
async function copyChildren(
  from: string,
  to: FileHandle,
  staged: string,
  options: PopulateOptions,
): Promise<void> {
  // Unlike rm, unlink never descends into a directory that a container has put there.
  await unlink(staged).catch(undefinedIfCode('ENOENT'));
  const existing = new Set(await readdir(below(to, '.')));
  for (const name of await readdir(from)) {
    if (options.isCancelled?.()) throw new Error('the copy was cancelled');
    const [source, target] = [join(from, name), below(to, name)];
    const stats = await lstat(source);
    if (name === unfinishedMarker || (existing.has(name) && !stats.isDirectory())) continue;
    if (stats.isDirectory()) {
      if (!existing.has(name)) await mkdir(target, 0o700);
      await inDirectory(target, async (directory) => {
        await copyChildren(source, directory, staged, options);
        await copyPermissions(directory, stats);
      });
    } else if (stats.isSymbolicLink()) {
      await symlink(await readlink(source), target);
      await lchown(target, stats.uid, stats.gid);
    } else if (stats.isFile()) {
      await copyFile(source, staged, stats);
      await rename(staged, target);
    }
  }
}

async function copyFile(source: string, target: string, stats: Stats): Promise<void> {
  const file = await open(target, 'wx', 0o600);
  try {
    await writeFile(file, createReadStream(source));
    await copyPermissions(file, stats);
    await file.utimes(stats.atime, stats.mtime);
  } finally {
    await file.close();
  }
}

/** Files lose their setuid and setgid bits, because the task might not be allowed to create such files itself. */
async function copyPermissions(target: FileHandle, stats: Stats): Promise<void> {
  await target.chown(stats.uid, stats.gid);
  await target.chmod(stats.mode & (stats.isDirectory() ? 0o3777 : 0o777));
}
