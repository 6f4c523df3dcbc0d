/**
 * Manages a task's directory on the node, `<volumes>/<uid>/`, and the mounts below that directory. The
 * directory is removed when the task terminates. Removal is idempotent.
 */

import { readdir, realpath, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { allDone } from '../../lib/all-done.ts';
import { ifMissing } from '../../lib/errors.ts';
import { runCommand, tryCommand } from '../command.ts';
import { mountPoints, withRealParent } from '../mounts.ts';
import { runStartCommand, tryStartCommand } from '../start-command.ts';
import { tryWorker } from '../syscalls/workers.ts';

export function volumeDirectoryIn(rootDirectory: string): string {
  return join(rootDirectory, 'volumes');
}

export function taskDirectory({ volumeDirectory }: { volumeDirectory: string }, uid: string): string {
  return join(volumeDirectory, uid);
}

/**
 * Returns the directory of the task's named volume, or the parent of all its volumes if `name` is omitted.
 */
export function taskVolumeDirectory(taskDirectory: string, name = ''): string {
  return join(taskDirectory, 'volumes', name);
}

/**
 * Returns the directory that holds the bind mounts of one container instance. `TaskVolumes.release` removes
 * the directory when the container is deleted.
 */
export function containerDirectory(taskDirectory: string, cid: string): string {
  return join(taskDirectory, 'mounts', cid);
}

/** Returns where the agent bind-mounts the source of a container's volume mount with this index. */
export function bindMountPlace(taskDirectory: string, cid: string, index: number): string {
  return join(containerDirectory(taskDirectory, cid), `${index}`);
}

/** MS_NOSUID | MS_NODEV, for mount(2). */
const nosuidAndNodev = 6;

/**
 * Mounts a tmpfs at `directory`, unless one is already mounted there. An earlier call or a previous agent
 * process may have mounted it.
 */
export async function mountTmpfs(directory: string, options: readonly string[]): Promise<void> {
  if (await isMounted(directory)) return;
  if (await tryWorker('mount', 'tmpfs', 'tmpfs', resolve(directory), nosuidAndNodev, options.join(), '/'))
    return;
  await runStartCommand('mount', [
    '-t',
    'tmpfs',
    '-o',
    ['nosuid', 'nodev', ...options].join(','),
    'tmpfs',
    directory,
  ]);
}

export async function isMounted(path: string): Promise<boolean> {
  // The mount table lists paths without symlinks.
  return (await mountPoints()).includes(await realpath(path).catch(() => path));
}

/**
 * Unmounts everything below a directory, then deletes it. `rm` must never descend into a mounted file system.
 */
export async function removeTaskDirectory(directory: string): Promise<void> {
  await unmountBelow(directory);
  await removeFiles(directory);
}

/** Like `removeTaskDirectory`, but cheaper. It is for the directories that every task and container has. */
export async function removeScratchDirectory(directory: string): Promise<void> {
  if (!(await tryWorker('unmountAndRemove', resolve(directory)))) await removeTaskDirectory(directory);
}

/**
 * Deletes a directory tree. Falls back to `rm -rf` for very deep trees, whose full paths are too long for
 * Node.js's `rm`.
 */
export async function removeFiles(directory: string): Promise<void> {
  await rm(directory, { recursive: true, force: true }).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENAMETOOLONG') throw error;
    return runCommand('rm', ['-rf', directory], { timeoutMs: 0 });
  });
}

const unmountRounds = 10;
const firstRoundMs = 5000;

/**
 * Unmounts everything below a directory. A mount with submounts is made private and then detached as a whole.
 * Its submounts may have propagated from elsewhere on the node, and unmounting them would unmount the
 * originals too.
 */
export async function unmountBelow(directory: string): Promise<void> {
  // The mount table lists paths without symlinks.
  const real = await realpath(directory).catch(() => directory);
  let left = await mountsBelow(real);
  for (let rounds = 0; left.length > 0; rounds++, left = await mountsBelow(real)) {
    if (rounds === unmountRounds) throw new Error(`failed to unmount ${left[0]}`);
    // One process is usually enough for all mounts.
    if (rounds === 0)
      await tryStartCommand('umount', ['-c', ...outermost(left)], { timeoutMs: firstRoundMs });
    else for (const path of outermost(left)) await detach(path);
  }
}

/** Unmounts whatever is mounted on a directory, without accessing that file system from this process. */
export async function unmountAt(directory: string): Promise<void> {
  const real = await withRealParent(directory);
  for (let rounds = 0; await isMountPoint(real); rounds++) {
    if (rounds === unmountRounds) throw new Error(`failed to unmount ${real}`);
    await detach(real);
  }
}

/** Like `isMounted`, but does not access the mounted file system, whose server may be unresponsive. */
export async function isMountPoint(directory: string): Promise<boolean> {
  return (await mountPoints()).includes(await withRealParent(directory));
}

async function detach(path: string): Promise<void> {
  // With -c, the tools do not resolve the path, which would wait for a network file system's server.
  if ((await tryCommand('umount', ['-c', path])).exitCode === 0) return;
  if ((await tryCommand('mount', ['-c', '--make-rprivate', path])).exitCode === 0)
    await tryCommand('umount', ['-c', '--lazy', path]);
}

function outermost(paths: readonly string[]): string[] {
  return paths.filter((path) => !paths.some((other) => path.startsWith(`${other}/`)));
}

/**
 * Removes the directories of tasks that the agent does not know. Such a directory is left behind if a task's
 * deletion is interrupted. A failure to remove one directory does not block the removal of the others.
 */
export async function removeStrayDirectories(
  volumeDirectory: string,
  known: Pick<ReadonlySet<string>, 'has'>,
): Promise<void> {
  const uids = await readdir(volumeDirectory).catch(ifMissing([]));
  const strays = uids.filter((uid) => !known.has(uid));
  await allDone(strays.map((uid) => removeTaskDirectory(join(volumeDirectory, uid))));
}

/** Lists the mount points below a directory, innermost first. */
export async function mountsBelow(directory: string): Promise<string[]> {
  const prefix = join(directory, '/');
  return (await mountPoints()).filter((path) => path !== prefix && path.startsWith(prefix)).reverse();
}
