/** Fetches files into a directory, one after the other: as they are, executable, or unpacked. */
import { chmod, copyFile, mkdir, rename } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { download } from './download.ts';
import type { FileWish } from './file-wish.ts';
import { isPacked, unpack } from './unpack.ts';

export interface FetchOptions {
  directory: string;
  /** Gives the path of a copy that others may have as well; absent: nothing is kept. */
  cached?: (from: string) => Promise<string>;
  /** Told of what is done, and of what archives hold that is left out. */
  tell: (message: string) => void;
}

/** Throws an Error that says what could not be fetched, and why. */
export async function fetchFiles(
  wishes: readonly FileWish[],
  { directory, cached, tell }: FetchOptions,
): Promise<void> {
  for (const wish of wishes) {
    const path = join(directory, wish.to);
    await mkdir(dirname(path), { recursive: true });
    const isExtracted = wish.extract && !wish.executable && isPacked(wish.to);
    const copy = wish.cache ? await cached?.(wish.from) : undefined;
    if (copy === undefined) await download(wish.from, path);
    // As with Mesos, of an archive that is kept elsewhere only the content comes.
    else if (!isExtracted) await place(copy, path);
    if (isExtracted) await unpack(copy ?? path, wish.to, { directory, onSkip: tell });
    if (wish.executable) await chmod(path, 0o755);
    tell(`fetched ${wish.to}`);
  }
}

async function place(copy: string, path: string): Promise<void> {
  await copyFile(copy, `${path}.part`);
  await rename(`${path}.part`, path);
}
