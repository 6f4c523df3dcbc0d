/**
 * A cache of downloaded files, keyed by URL. The least recently used files are evicted first; a process that
 * has an evicted file open can still read it.
 *
 * Invariant: a cached file is always complete, even with concurrent downloads.
 */
import { readdir, rm, stat, utimes } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock } from '../../lib/clock.ts';
import { sha256Hex } from '../../lib/sha256.ts';
import { download } from './download.ts';

export interface CacheOptions {
  directory: string;
  maxBytes: number;
  clock: Clock;
}

/**
 * Returns the path of the file's cached copy, and downloads the file first if it is not cached. `own` is the
 * suffix for the temporary download file, and is unique to this process.
 */
export async function cachedCopy(from: string, own: string, options: CacheOptions): Promise<string> {
  const { directory, clock } = options;
  const path = join(directory, sha256Hex(from));
  if (await stat(path).catch(() => undefined)) {
    const used = new Date(clock.now());
    // Mark the cached file as recently used. Ignore a failure, which happens if another user owns the file.
    await utimes(path, used, used).catch(() => {});
    return path;
  }
  await download(from, path, own);
  await evictOldest(path, options);
  return path;
}

async function evictOldest(kept: string, { directory, maxBytes }: CacheOptions): Promise<void> {
  const paths = (await readdir(directory)).map((name) => join(directory, name));
  const files = await Promise.all(
    paths.map(async (path) => {
      const found = await stat(path).catch(() => undefined);
      return { path, size: found?.size ?? 0, usedMs: found?.mtimeMs ?? 0 };
    }),
  );
  let bytes = files.reduce((sum, { size }) => sum + size, 0);
  for (const { path, size } of files.sort((one, other) => one.usedMs - other.usedMs)) {
    if (bytes <= maxBytes || path === kept) continue;
    await rm(path, { force: true });
    bytes -= size;
  }
}
