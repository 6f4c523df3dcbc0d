/**
 * Checks the free disk space of an etcd member that runs on this machine. The check matters because etcd
 * exits when it cannot write to its disk.
 */
import { statfsSync } from 'node:fs';

/** The minimum free disk space that etcd needs. etcd allocates its write-ahead log in files of this size. */
export const etcdReserveBytes = 64 << 20;

/**
 * Returns the free bytes on the disk that holds the directory. Returns Infinity if the check fails, for
 * example because etcd has not created the directory yet.
 */
export function freeBytesIn(directory: string): number {
  try {
    const { bavail, bsize } = statfsSync(directory);
    return bavail * bsize;
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

/** Returns a low disk space message for the administrator, or undefined if there is enough space. */
export function diskShortage(directory: string | undefined): string | undefined {
  if (directory === undefined) return undefined;
  const free = freeBytesIn(directory);
  if (free >= etcdReserveBytes) return undefined;
  return `disk full: ${directory} has ${free >> 20} MiB free and etcd needs ${etcdReserveBytes >> 20} MiB; free some space there`;
}
