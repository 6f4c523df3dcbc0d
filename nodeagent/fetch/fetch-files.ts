/** Fetches files into a directory in sequence, and optionally extracts them or makes them executable. */
import { chmod, copyFile, mkdir, rename } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { download } from './download.ts';
import type { FetchRequest } from './fetch-request.ts';
import { isPacked, unpack } from './unpack.ts';

export interface FetchOptions {
  directory: string;
  /**
   * An optional callback that enables the download cache. It takes a file's URL and resolves to the path of
   * the cached copy, downloading the file first if necessary.
   */
  cached?: (from: string) => Promise<string>;
  /** Receives progress messages, and warnings about skipped archive entries. */
  onMessage: (message: string) => void;
}

/**
 * Downloads each requested file. If a download fails, throws an Error whose message gives the file's source
 * and the cause.
 */
export async function fetchFiles(
  requests: readonly FetchRequest[],
  { directory, cached, onMessage }: FetchOptions,
): Promise<void> {
  for (const request of requests) {
    const path = join(directory, request.to);
    await mkdir(dirname(path), { recursive: true });
    const isExtracted = request.extract && !request.executable && isPacked(request.to);
    const copy = request.cache ? await cached?.(request.from) : undefined;
    if (copy === undefined) await download(request.from, path);
    // If an archive comes from the download cache, extract it directly from the cache, as Mesos does. The
    // archive itself is not copied to the target directory.
    else if (!isExtracted) await place(copy, path);
    if (isExtracted) await unpack(copy ?? path, request.to, { directory, onSkip: onMessage });
    if (request.executable) await chmod(path, 0o755);
    onMessage(`fetched ${request.to}`);
  }
}

async function place(copy: string, path: string): Promise<void> {
  await copyFile(copy, `${path}.part`);
  await rename(`${path}.part`, path);
}
