/** Free space on the disk of an etcd member that runs on this machine. etcd exits when it cannot write. */
import { statfsSync } from 'node:fs';

/** etcd allocates its write-ahead log in files of this size. */
const reserveBytes = 64 << 20;

/** Infinite if the directory cannot be examined, as before etcd has created it. */
export function freeBytesIn(directory: string): number {
  try {
    const { bavail, bsize } = statfsSync(directory);
    return bavail * bsize;
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

/** The message for an administrator, or undefined while there is enough space. */
export function diskShortage(directory: string | undefined): string | undefined {
  if (directory === undefined) return undefined;
  const free = freeBytesIn(directory);
  if (free >= reserveBytes) return undefined;
  return `disk full: ${directory} has ${free >> 20} MiB free and etcd needs ${reserveBytes >> 20} MiB; free some space there`;
}
