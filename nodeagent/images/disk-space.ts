/** Checks for free space on the disk that holds the image store, and bounds the time of work on it. */
import { statfs } from 'node:fs/promises';
import { ApiError } from '../../api/meta/api-error.ts';
import { formatMebibytes } from '../../api/meta/quantity.ts';

/** Tries to free this many bytes on the disk that stores container images. */
export type FreeDiskSpace = (bytes: number) => Promise<unknown>;

/**
 * Ensures that the disk has at least `bytes` of free space, and tries to free space if it does not. Throws
 * ApiError InsufficientStorage if there is still too little.
 */
export async function requireSpace(
  directory: string,
  bytes: number,
  freeDiskSpace?: FreeDiskSpace,
): Promise<void> {
  if ((await freeBytes(directory)) >= bytes) return;
  await freeDiskSpace?.(bytes);
  const free = await freeBytes(directory);
  if (free < bytes) throw noSpace(bytes, free);
}

export async function freeBytes(directory: string): Promise<number> {
  const { bavail, bsize } = await statfs(directory);
  return bavail * bsize;
}

export function noSpace(bytes: number, free: number): ApiError {
  return new ApiError(
    'InsufficientStorage',
    `the image needs about ${formatMebibytes(bytes)} on the node's disk, but only ${formatMebibytes(free)} are free`,
  );
}

/** The disk throughput (1 MB/s) that timeouts assume. On a slower disk, a tool may time out. */
const slowestBytesPerMs = 1000;
const leastTimeoutMs = 600_000;

/** Returns the timeout for an external tool that reads or writes this many bytes. */
export function timeoutFor(bytes: number): number {
  return leastTimeoutMs + Math.ceil(bytes / slowestBytesPerMs);
}
