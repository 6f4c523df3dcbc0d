/**
 * Manages the image of an encrypted local volume: a preallocated file with an ext4 file system, in which the kernel
 * encrypts one directory with fscrypt (docs/design/0144). Below <root>/persistent/_encrypted:
 *
 *   <volume>                             the volume's path: a symbolic link to its data
 *   <volume>.image/disk.ext4             the image
 *   <volume>.image/growing               exists while the file system is smaller than the image
 *   <volume>.image/mount/private/        the encrypted directory
 *   <volume>.image/mount/private/data/   the files that tasks see
 *   <volume>.image/mount/private/probe   an empty file, which can be opened for writing only if all is well
 *
 * Invariants:
 * - The key reaches the kernel through a pipe, and leaves it when the image is unmounted.
 * - The name `data` is itself encrypted. Without the key the link leads nowhere, so nothing can be written there.
 * - `disk.ext4` gets its name only when it is complete, and is never formatted again.
 * - No program checks or resizes the file while a loop device has it.
 *
 * Every function takes the volume's path. The caller runs one function at a time for each volume.
 */

import { existsSync } from 'node:fs';
import { chmod, mkdir, open, readFile, rename, rm, rmdir, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { systemClock } from '../../lib/clock.ts';
import { hasCode } from '../../lib/errors.ts';
import { findProgram } from '../../lib/find-program.ts';
import { poll } from '../../lib/poll.ts';
import { outputOf, runCommand, tryCommand } from '../command.ts';
import { checkSpareBytes } from './disk-reserve.ts';
import { encryptedLayout } from './encrypted-layout.ts';
import { checkFileSystem, resizeFileSystem, runExclusively } from './ext4-tools.ts';
import { isMounted, removeTaskDirectory, unmountBelow } from './task-directory.ts';
import {
  allocate,
  dataOfImage,
  deviceOf,
  flush,
  imageDirectoryOf,
  imageFileOf,
  linkToData,
  mountFile,
  mountOfImage,
  newImageFile,
} from './volume-image.ts';

const privateOf = (path: string): string => dirname(dataOfImage(path));
const probeOf = (path: string): string => join(privateOf(path), 'probe');
const growthMarkOf = (path: string): string => join(imageDirectoryOf(path), 'growing');

/** Without noinit_itable, the kernel would zero the inode tables, and so release their blocks in the image. */
const ext4 = { type: 'ext4', options: 'loop,errors=remount-ro,noinit_itable' };
const policy = '-v 2 -c AES-256-XTS -n AES-256-CTS -f 3';
const sysResourceCapability = 1n << 24n;

/** Returns why this node cannot encrypt volumes, or undefined if it can. The agent must be root. */
export async function encryptionProblem(): Promise<string | undefined> {
  const missing = ['mkfs.ext4', 'e2fsck', 'resize2fs', 'xfs_io', 'flock'].find((name) => !findProgram(name));
  if (missing) return `${missing} is not installed`;
  if (!existsSync('/dev/loop-control')) return 'the machine has no loop devices';
  if (!existsSync('/sys/fs/ext4')) await tryCommand('modprobe', ['ext4']);
  return existsSync('/sys/fs/ext4/features/encryption')
    ? undefined
    : 'the kernel has no ext4 with encryption';
}

/** Creates, mounts and unlocks the image of a volume that has none. If that fails, it leaves nothing behind. */
export async function createEncryptedImage(path: string, capacityBytes: number, key: Buffer): Promise<void> {
  const { imageBytes, mkfsOptions } = encryptedLayout(capacityBytes);
  const [directory, mount] = [imageDirectoryOf(path), mountOfImage(path)];
  try {
    const unfinished = await newImageFile(path, imageBytes);
    await runCommand('mkfs.ext4', ['-q', ...mkfsOptions, unfinished], { timeoutMs: 0 });
    await allocate(unfinished, imageBytes);
    await mountFile(unfinished, mount, ext4);
    const keyId = await addKey(mount, key);
    await mkdir(privateOf(path), { mode: 0o711 });
    await runCommand('xfs_io', ['-r', '-c', `set_encpolicy ${policy} ${keyId}`, privateOf(path)]);
    const applied = await runCommand('xfs_io', ['-r', '-c', 'get_encpolicy', privateOf(path)]);
    if (!applied.includes(keyId)) throw new Error('the kernel did not apply the encryption policy');
    await mkdir(dataOfImage(path));
    await chmod(dataOfImage(path), 0o777);
    await writeFile(probeOf(path), '', { mode: 0o600 });
    await runCommand('sync', ['--file-system', mount]);
    await rename(unfinished, imageFileOf(path));
  } catch (error) {
    await removeTaskDirectory(directory);
    throw error;
  }
  await flush(directory);
  await linkToData(path);
}

/** Mounts and unlocks the image, unless that is already so. `readKey` is called only if the key is needed. */
export async function unlockImage(path: string, readKey: () => Promise<Buffer>): Promise<void> {
  const state = await stateOf(path);
  if (state !== 'unlocked') {
    const key = await readKey();
    if (state === 'failed') await unmount(path);
    // If the growth fails, the volume keeps its size, and the next attempt reports the error.
    await mountWithKey(path, key);
  }
  await linkToData(path);
}

/** ext4 stops writing after an I/O error. A check and a new mount recover it, once every old mount is gone. */
export async function hasStoppedWriting(path: string): Promise<boolean> {
  return (await stateOf(path)) === 'failed';
}

/**
 * Enlarges the image until it holds `capacityBytes` of files, and returns whether its file system has followed. If not,
 * `growUnmounted` must finish the work. It never shrinks an image, and is safe to repeat.
 */
export async function growEncryptedImage(path: string, capacityBytes: number): Promise<boolean> {
  const [file, { imageBytes }] = [imageFileOf(path), encryptedLayout(capacityBytes)];
  const { size } = await stat(file);
  if (size < imageBytes) {
    await checkSpareBytes(file, imageBytes - size);
    await writeFile(growthMarkOf(path), '');
    await flush(imageDirectoryOf(path));
    await allocate(file, imageBytes);
    await flush(file);
  }
  if (!isGrowing(path)) return true;
  if (!(await canGrowMounted())) return false;
  const device = await deviceOf(mountOfImage(path));
  await runCommand('losetup', ['--set-capacity', device]);
  outputOf('resize2fs', [], await runExclusively(file, ['resize2fs', device]));
  await finishGrowth(path);
  return true;
}

export function isGrowing(path: string): boolean {
  return existsSync(growthMarkOf(path));
}

/** Unmounts the image, grows its file system unless a container still holds it, and unlocks it again. */
export async function growUnmounted(path: string, key: Buffer): Promise<void> {
  await unmount(path);
  const growthError = await mountWithKey(path, key);
  if (growthError !== undefined) throw new Error(growthError);
}

async function stateOf(path: string): Promise<'unlocked' | 'locked' | 'failed'> {
  try {
    await (await open(probeOf(path), 'r+')).close();
    return 'unlocked';
  } catch (error) {
    if (hasCode(error, 'ENOENT') || hasCode(error, 'ENOKEY')) return 'locked';
    if (hasCode(error, 'EROFS') || hasCode(error, 'EIO')) return 'failed';
    throw error;
  }
}

/** Returns the error of a pending growth, which does not keep the volume from being mounted. */
async function mountWithKey(path: string, key: Buffer): Promise<string | undefined> {
  const [file, mount] = [imageFileOf(path), mountOfImage(path)];
  // Wait for a program that a killed agent has left running.
  await runExclusively(file, ['true']);
  const growthError = (await isAttached(file)) ? undefined : await checkAndGrow(path);
  if (!(await isMounted(mount))) {
    await mkdir(mount, { recursive: true, mode: 0o711 });
    // Allocate the image's blocks again, because a sparse copy or fstrim may have released some.
    await allocate(file, (await stat(file)).size).catch(() => {});
    await mountFile(file, mount, ext4);
  }
  if ((await stateOf(path)) !== 'failed') await addKey(mount, key);
  const state = await stateOf(path);
  if (state === 'failed')
    throw new Error(
      'its file system has stopped writing after an I/O error; the agent mounts it again once its containers have stopped',
    );
  if (state === 'locked')
    throw new Error('its key does not decrypt it; put the right key back into its Secret');
  return growthError;
}

async function checkAndGrow(path: string): Promise<string | undefined> {
  const file = imageFileOf(path);
  await checkFileSystem(file, { isForced: isGrowing(path) });
  if (!isGrowing(path)) return undefined;
  const error = await resizeFileSystem(file);
  if (error === undefined) await finishGrowth(path);
  return error;
}

async function finishGrowth(path: string): Promise<void> {
  const file = imageFileOf(path);
  await allocate(file, (await stat(file)).size).catch(() => {});
  await flush(file);
  await rm(growthMarkOf(path));
}

async function unmount(path: string): Promise<void> {
  await unmountBelow(imageDirectoryOf(path));
  // Other mount namespaces can hold copies of the mount. Linux detaches them when the mount point is removed.
  if (existsSync(mountOfImage(path))) await rmdir(mountOfImage(path));
  const isReleased = async (): Promise<boolean> => !(await isAttached(imageFileOf(path)));
  await poll(isReleased, { clock: systemClock, intervalMs: 100, timeoutMs: 2000 });
}

/** Gives the key to the mounted file system, and returns the identifier that the kernel derives from it. */
async function addKey(mount: string, key: Buffer): Promise<string> {
  const output = await runCommand('xfs_io', ['-r', '-c', 'add_enckey', mount], { input: key });
  const keyId = /identifier ([0-9a-f]{32})/.exec(output)?.[1];
  if (keyId === undefined) throw new Error('the kernel did not accept the key');
  return keyId;
}

/** The kernel grows a mounted ext4 only for a process with CAP_SYS_RESOURCE, which some hosts drop. */
async function canGrowMounted(): Promise<boolean> {
  const [, mask = '0'] = /^CapEff:\s*(\w+)/m.exec(await readFile('/proc/self/status', 'utf8')) ?? [];
  return (BigInt(`0x${mask}`) & sysResourceCapability) !== 0n;
}

async function isAttached(file: string): Promise<boolean> {
  return (await runCommand('losetup', ['--associated', file])).trim() !== '';
}
