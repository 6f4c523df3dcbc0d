/**
 * Finds the disk that holds a directory, as the `major:minor` number that cgroups use (`254:0`). I/O limits
 * apply to whole disks, not partitions.
 */
import { readFile, realpath, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { succeeds } from '../../lib/succeeds.ts';
import { mountsIn } from '../mount-table.ts';
import { readIfExists } from './cgroup-files.ts';

/**
 * Returns the device number of the disk that holds the directory. Returns undefined if the directory is not
 * on a block device, for example on tmpfs or a network file system.
 */
export async function diskDeviceOf(directory: string, sysfs = '/sys'): Promise<string | undefined> {
  const { dev } = await stat(directory);
  const direct = await wholeDisk(deviceNumber(dev), sysfs);
  if (direct !== undefined) return direct;
  // Some file systems (btrfs) report a virtual device number. Only the mount table shows their underlying
  // device.
  const source = mountSource(await readFile('/proc/self/mountinfo', 'utf8'), deviceNumber(dev));
  const { rdev = 0 } = source?.startsWith('/dev/') ? await stat(source).catch(() => ({ rdev: 0 })) : {};
  return rdev === 0 ? undefined : wholeDisk(deviceNumber(rdev), sysfs);
}

async function wholeDisk(device: string, sysfs: string): Promise<string | undefined> {
  const own = await realpath(join(sysfs, 'dev/block', device)).catch(() => undefined);
  if (own === undefined) return undefined;
  const isPartition = await succeeds(readFile(join(own, 'partition')));
  return isPartition ? (await readFile(join(dirname(own), 'dev'), 'utf8')).trim() : device;
}

/** Returns the path of a block device, such as `/dev/vda` for `254:0`, or the number if it is not one. */
export function devicePath(device: string, sysfs = '/sys'): string {
  const [, name] = /^DEVNAME=(.+)$/m.exec(readIfExists(join(sysfs, 'dev/block', device, 'uevent'))) ?? [];
  return name === undefined ? device : `/dev/${name}`;
}

export function deviceNumber(dev: number): string {
  const { major, minor } = majorAndMinor(dev);
  return `${major}:${minor}`;
}

/**
 * Splits a device number from `stat` into its major and minor numbers. From the lowest bit up, Linux stores 8
 * bits of the minor number, 12 bits of the major number, and 12 more bits of the minor number.
 */
export function majorAndMinor(dev: number): { major: number; minor: number } {
  return {
    major: ((dev >>> 8) & 0xfff) | (Math.floor(dev / 2 ** 32) & ~0xfff),
    minor: (dev & 0xff) | ((dev >>> 12) & 0xfff00),
  };
}

/** Returns the source of the mount with this device number. */
export function mountSource(mountinfo: string, device: string): string | undefined {
  return mountsIn(mountinfo).find((each) => each.device === device)?.source;
}
