/**
 * Manages the image of a local volume with a hard size limit: a preallocated file that holds an XFS file system
 * and is mounted through a loop device (docs/design/0065).
 *
 *   <root>/persistent/<volume>                    the volume's path: a symbolic link to <volume>.image/mount/data
 *   <root>/persistent/<volume>.image/disk.xfs     the image
 *   <root>/persistent/<volume>.image/mount/       the root of its file system, which no task sees
 *   <root>/persistent/<volume>.image/mount/data/  the files that tasks see
 *
 * Other directories next to `data/` can hold reflink copies of it. They count towards the volume's size.
 * `mountOfImage` returns the root, and `hasImage` tells an image from a plain directory.
 *
 * An encrypted volume has an image of another format (encrypted-image.ts), which shares the paths and the steps that
 * this module exports.
 *
 * Invariants:
 * - `disk.xfs` gets its name only when it is complete, and is never formatted again.
 * - While the image is not mounted, the link leads nowhere. No program, including an earlier release of the
 *   agent, can therefore mistake the volume for an empty one.
 * - A loop device exists only while its image is mounted: `mount -o loop` lets the kernel release it.
 *
 * Every function takes the volume's path. The caller runs one function at a time for each volume.
 */

import { lstat, mkdir, open, rename, rmdir, stat, statfs, symlink, writeFile } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { isEncryptedPath } from '../../api/kinds/storage/encrypted-volume.ts';
import { hasCode, undefinedIfCode } from '../../lib/errors.ts';
import { runCommand, tryCommand } from '../command.ts';
import { checkSpareBytes } from './disk-reserve.ts';
import { fileSystemBytes, newImageLayout, reservedBytes, xfsBlockBytes } from './image-layout.ts';
import { isMounted, removeTaskDirectory, unmountBelow } from './task-directory.ts';

export const imageSuffix = '.image';

export const imageDirectoryOf = (path: string): string => `${path}${imageSuffix}`;
export const imageFileOf = (path: string): string =>
  join(imageDirectoryOf(path), isEncryptedPath(path) ? 'disk.ext4' : 'disk.xfs');
export const mountOfImage = (path: string): string => join(imageDirectoryOf(path), 'mount');
export const dataOfImage = (path: string): string =>
  join(mountOfImage(path), isEncryptedPath(path) ? 'private/data' : 'data');

const xfs = { type: 'xfs', options: 'loop' };
const tmpfsMagic = 0x01021994;
/** Describes the contents of a new file system to mkfs.xfs: a world-writable directory `data`. */
const prototype = '/dev/null\n0 0\nd--711 0 0\ndata d--777 0 0\n$\n$\n';

/** Reports whether the volume's data is in an image. If the volume's path is a directory, the image is ignored. */
export async function hasImage(path: string): Promise<boolean> {
  const [entry, image] = await Promise.all([entryAt(path), entryAt(imageFileOf(path))]);
  return image !== undefined && !entry?.isDirectory();
}

/** Creates and mounts the image of a volume that has none. If that fails, it leaves nothing behind. */
export async function createImage(path: string, capacityBytes: number): Promise<void> {
  const directory = imageDirectoryOf(path);
  const contents = join(directory, 'prototype');
  const { imageBytes, mkfsOptions } = newImageLayout(capacityBytes);
  try {
    const unfinished = await newImageFile(path, imageBytes);
    await writeFile(contents, prototype);
    // Without -K, mkfs.xfs would discard the blocks that were just allocated.
    await runCommand('mkfs.xfs', ['-q', '-K', '-p', contents, ...mkfsOptions, unfinished]);
    await flush(unfinished);
    await mountFile(unfinished, mountOfImage(path), xfs);
    await rename(unfinished, imageFileOf(path));
  } catch (error) {
    await removeTaskDirectory(directory);
    throw error;
  }
  await flush(directory);
  await mountImage(path);
}

/** Replaces what an interrupted attempt has left with an allocated, empty file, and returns that file's path. */
export async function newImageFile(path: string, imageBytes: number): Promise<string> {
  const directory = imageDirectoryOf(path);
  const unfinished = join(directory, 'unfinished');
  await removeTaskDirectory(directory);
  await mkdir(mountOfImage(path), { recursive: true, mode: 0o711 });
  if ((await statfs(directory)).type === tmpfsMagic) throw new Error('the volume directory is in memory');
  await writeFile(unfinished, '', { mode: 0o600 });
  await allocate(unfinished, imageBytes);
  return unfinished;
}

/** Mounts the image and links the volume's path to its data, unless that is already so. */
export async function mountImage(path: string): Promise<void> {
  if (await hasShutDown(path)) {
    await unmountBelow(imageDirectoryOf(path));
    // Other mount namespaces can hold copies of the mount. Linux detaches them when the mount point is removed.
    await rmdir(mountOfImage(path));
  }
  if (!(await entryAt(dataOfImage(path))) && !(await isMounted(mountOfImage(path)))) {
    await mkdir(mountOfImage(path), { recursive: true, mode: 0o711 });
    // Allocate the image's blocks again, because a sparse copy or fstrim may have released some.
    await allocate(imageFileOf(path), (await stat(imageFileOf(path))).size).catch(() => {});
    await mountFile(imageFileOf(path), mountOfImage(path), xfs);
    if (await hasShutDown(path))
      throw new Error(
        'its file system has shut down after an I/O error; the agent mounts it again once its containers have stopped',
      );
  }
  await linkToData(path);
}

export async function linkToData(path: string): Promise<void> {
  if (await entryAt(path)) return;
  await symlink(relative(dirname(path), dataOfImage(path)), path);
  await flush(dirname(path));
}

/** XFS shuts down after an I/O error. A new mount recovers it from its log, once every old mount is gone. */
export function hasShutDown(path: string): Promise<boolean> {
  return lstat(dataOfImage(path)).then(
    () => false,
    (error: unknown) => hasCode(error, 'EIO'),
  );
}

/** Grows a mounted image until it holds `capacityBytes` of files. It never shrinks one, and is safe to repeat. */
export async function growImage(path: string, capacityBytes: number): Promise<void> {
  const [file, mount] = [imageFileOf(path), mountOfImage(path)];
  const logBlocks = /^log .*blocks=(\d+)/m.exec(await runCommand('xfs_growfs', ['-n', mount]))?.[1];
  if (logBlocks === undefined) throw new Error(`xfs_growfs did not report the size of the log of ${mount}`);
  const logBytes = Number(logBlocks) * xfsBlockBytes;
  await allocate(file, logBytes + fileSystemBytes(capacityBytes, logBytes));
  // The file must be durable at its new size before the file system refers to the new blocks.
  await flush(file);
  await runCommand('losetup', ['--set-capacity', await deviceOf(mount)]);
  await runCommand('xfs_growfs', ['-d', mount]);
  // Set the reserved blocks here. XFS would adjust them only at the next mount, and free space would then seem to drop.
  const reserve = Math.floor(reservedBytes((await stat(file)).size) / xfsBlockBytes);
  await tryCommand('xfs_io', ['-x', '-c', `resblks ${reserve}`, mount]);
}

/** Mounts the image of a stopped node while `read` runs. `read` gets the directory with the volume's files. */
export async function withImage<T>(path: string, read: (data: string) => Promise<T>): Promise<T> {
  try {
    await mountImage(path);
    return await read(dataOfImage(path));
  } finally {
    await unmountBelow(imageDirectoryOf(path));
  }
}

/** Unmounts the image and permanently deletes it. */
export function removeImage(path: string): Promise<void> {
  return removeTaskDirectory(imageDirectoryOf(path));
}

/** Allocates the file's blocks now, so that a full disk of the node cannot make the volume's writes fail. */
export async function allocate(file: string, bytes: number): Promise<void> {
  const { size, blocks } = await stat(file);
  await checkSpareBytes(file, bytes - blocks * 512);
  await runCommand('fallocate', ['--length', String(Math.max(size, bytes)), file]);
}

export async function mountFile(file: string, mount: string, { type, options }: typeof xfs): Promise<void> {
  // If a container still holds the file system, mount reuses its loop device, so there are never two. Replaying
  // the log after a power loss can take long.
  await runCommand('mount', ['-t', type, '-o', options, file, mount], { timeoutMs: 0 });
  // Direct I/O keeps the data from being cached twice. The volume also works on a disk that does not support it.
  await tryCommand('losetup', ['--direct-io=on', await deviceOf(mount)]);
}

export async function deviceOf(mount: string): Promise<string> {
  return (await runCommand('findmnt', ['--noheadings', '--first-only', '-o', 'SOURCE', '-M', mount])).trim();
}

export async function flush(path: string): Promise<void> {
  const handle = await open(path, 'r');
  await handle.sync().finally(() => handle.close());
}

/** Returns undefined only if the path does not exist. Any other error must not look like a missing image. */
function entryAt(path: string): Promise<{ isDirectory: () => boolean } | undefined> {
  return lstat(path).catch(undefinedIfCode('ENOENT'));
}
