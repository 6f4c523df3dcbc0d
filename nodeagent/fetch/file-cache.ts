/**
 * Files that were fetched before, by their addresses. Who has one open keeps it; what was used longest ago goes first.
 *
 * Invariant: what is there under its name is whole, however many fetch at once.
 */
import { createHash } from 'node:crypto';
import { readdir, rm, stat, utimes } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock } from '../../lib/clock.ts';
import { download } from './download.ts';

export interface CacheOptions {
  directory: string;
  maxBytes: number;
  clock: Clock;
}

/** The path of a copy that is there, or is fetched now. `own`: a word that no other process has. */
export async function cachedCopy(from: string, own: string, options: CacheOptions): Promise<string> {
  const { directory, clock } = options;
  const path = join(directory, createHash('sha256').update(from).digest('hex'));
  if (await stat(path).catch(() => undefined)) {
    const used = new Date(clock.now());
    // Those of another user keep their time.
    await utimes(path, used, used).catch(() => {});
    return path;
  }
  await download(from, path, own);
  await makeRoom(path, options);
  return path;
}

async function makeRoom(kept: string, { directory, maxBytes }: CacheOptions): Promise<void> {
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
