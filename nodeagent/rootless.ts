/**
 * Detects a rootless agent: one that is root only in a user namespace (design 0125). Its capabilities cover the
 * namespaces and files that the user namespace owns, but nothing that belongs to the whole machine.
 */
import { readIfExists } from './cgroup/cgroup-files.ts';

/** The number of IDs in the machine's own user namespace. */
const allIds = 2 ** 32 - 1;

/** Returns how many consecutive IDs, starting at 0, a map in the format of /proc/PID/uid_map defines. */
export function mappedIdCount(map: string): number {
  const ranges = [...map.matchAll(/^ *(\d+) +\d+ +(\d+)$/gm)];
  const sizes = new Map(ranges.map(([, first, size]) => [Number(first), Number(size)]));
  if (sizes.size === 0) return allIds;
  let count = 0;
  while (sizes.has(count)) count += sizes.get(count)!;
  return count;
}

const idCount =
  process.getuid?.() === 0
    ? Math.min(...['uid_map', 'gid_map'].map((map) => mappedIdCount(readIfExists(`/proc/self/${map}`))))
    : allIds;

export const isRootless: boolean = idCount < allIds;

/** The highest user or group ID that a process or file can have on this node. */
export const highestId: number = idCount - 1;

/**
 * The end of the options of every overlay mount. Only the machine's root may use the `trusted.` extended attributes, in
 * which overlayfs otherwise marks the directories that hide those of lower layers.
 */
export const overlayAttributes: string = isRootless ? ',userxattr' : '';

/** The sysctl that lets every group use ping sockets. The kernel refuses a range that ends at an unmapped ID. */
export const pingForAll: string = `net.ipv4.ping_group_range=0 ${Math.min(highestId, 2 ** 31 - 1)}`;
