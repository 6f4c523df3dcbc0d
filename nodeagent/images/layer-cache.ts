/**
 * The downloaded blobs that the nodes of a user's local clusters share, and that outlive a cluster (design 0126).
 *
 *   <digest>-<registry>        a blob, hard-linked into the image stores; its mtime is its last use
 *   <digest>-<registry>.part   an unfinished download, which the next holder of the lock resumes
 *   <digest>-<registry>.lock   held while an agent reads or downloads the blob
 *
 * Invariant: a pull gets a cached blob only if it matches its digest, and if the registry that supplied the blob
 * confirms that this pull may download it. Any other registry could claim to have a blob that it has never seen.
 */
import { createHash } from 'node:crypto';
import { constants, createReadStream } from 'node:fs';
import { copyFile, link, mkdir, readdir, rename, rm, stat, utimes } from 'node:fs/promises';
import { join } from 'node:path';
import { hasReason } from '../../api/meta/api-error.ts';
import { hasCode } from '../../lib/errors.ts';
import { LinkedAbort } from '../../lib/linked-abort.ts';
import { repeat } from '../../lib/poll.ts';
import { sha256Hex } from '../../lib/sha256.ts';
import { succeeds } from '../../lib/succeeds.ts';
import { lockFile, type Unlock } from '../file-lock.ts';
import type { PartOptions } from '../part-options.ts';
import type { Descriptor } from './image-manifest.ts';
import { type Download, downloadBlob, type OpenBlob } from './registry/download.ts';

/** The limit for the blobs that no image store links to. The others take no space of their own. */
const maxCacheBytes = 5 * 2 ** 30;
/** An agent stops waiting for another one that shows no progress for this long. */
const stalledMs = 120_000;

export interface LayerCacheOptions extends PartOptions {
  directory: string;
}

/** A blob in one repository, with the credentials of one pull. */
export interface BlobSource {
  registryUrl: string;
  open: OpenBlob;
  /** Throws the registry's error unless it would serve the blob. */
  confirmAccess: () => Promise<void>;
}

export class LayerCache {
  readonly #options: LayerCacheOptions;

  constructor(options: LayerCacheOptions) {
    this.#options = options;
  }

  /** Works like `downloadBlob`, and falls back to it if the cache cannot be used. */
  async download(source: BlobSource, blob: Descriptor, download: Download): Promise<void> {
    const entry = this.#pathOf(blob.digest, source.registryUrl);
    const unlock = await this.#lock(entry, download);
    if (!unlock) return downloadBlob(source.open, blob, download);
    try {
      const isCached = (await sizeOf(entry)) === blob.size;
      // A download that was killed after its last byte sends no further request either.
      if (isCached || (await sizeOf(partOf(entry))) === blob.size) await source.confirmAccess();
      if (!isCached || !(await takeIfIntact(entry, blob, download)))
        await fill(entry, source, { blob, download });
      const now = new Date(this.#options.clock.now());
      await succeeds(utimes(entry, now, now));
    } finally {
      await unlock();
    }
  }

  /** Lets one of the agents that share an image store unpack an image at a time, so that the others find it done. */
  async inTurn(
    { store, digest, signal }: { store: string; digest: string; signal: AbortSignal },
    unpack: () => Promise<void>,
  ): Promise<void> {
    const unlock = await this.#lock(this.#pathOf(digest, store), { signal });
    await unpack().finally(unlock);
  }

  trim(maxBytes?: number): Promise<number> {
    return trimLayerCache(this.#options.directory, this.#options.clock.now(), maxBytes);
  }

  #pathOf(digest: string, scope: string): string {
    return join(this.#options.directory, `${digest.replace(':', '-')}-${sha256Hex(scope)}`);
  }

  /** Reports the holder's progress while it waits. Returns undefined if the caller must work without the cache. */
  async #lock(entry: string, { signal, onBytes }: Omit<Download, 'path'>): Promise<Unlock | undefined> {
    const { directory, clock, logger } = this.#options;
    const waiting = new LinkedAbort(signal);
    let progress = { bytes: 0, atMs: clock.monotonicMs() };
    const watchHolder = async (): Promise<void> => {
      const bytes = (await sizeOf(partOf(entry))) ?? progress.bytes;
      if (bytes !== progress.bytes) progress = { bytes, atMs: clock.monotonicMs() };
      onBytes?.(bytes);
      if (clock.monotonicMs() - progress.atMs >= stalledMs)
        waiting.abort(new Error('the agent that holds the lock makes no progress'));
    };
    const watching = repeat(watchHolder, { clock, intervalMs: 1000, signal: waiting.signal });
    try {
      await mkdir(directory, { recursive: true, mode: 0o700 });
      if (!(await isOwn(directory))) throw new Error('the directory belongs to another user');
      return await lockFile(`${entry}.lock`, waiting.signal);
    } catch (error) {
      signal.throwIfAborted();
      logger.warn({ directory, err: error }, 'cannot use the layer cache; continuing without it');
      return undefined;
    } finally {
      waiting.abort();
      waiting.release();
      await watching;
    }
  }
}

/** Deletes the least recently used blobs that exceed the limit. Returns the number of bytes freed. */
export async function trimLayerCache(
  directory: string,
  nowMs: number,
  maxBytes = maxCacheBytes,
): Promise<number> {
  if (!(await isOwn(directory))) return 0;
  const files: { path: string; size: number; mtimeMs: number }[] = [];
  for (const name of await readdir(directory).catch(() => [])) {
    if (!/^sha256-\w{64}-\w{64}(\.part)?$/.test(name)) continue;
    const path = join(directory, name);
    const { nlink, size = 0, mtimeMs = 0 } = (await stat(path).catch(() => undefined)) ?? {};
    const isDownloading = name.endsWith('.part') && nowMs - mtimeMs < stalledMs;
    if (nlink === 1 && !isDownloading) files.push({ path, size, mtimeMs });
  }
  let [keptBytes, freedBytes] = [0, 0];
  for (const { path, size } of files.sort((one, other) => other.mtimeMs - one.mtimeMs)) {
    if (keptBytes + size <= maxBytes) keptBytes += size;
    else if (await succeeds(rm(path))) freedBytes += size;
  }
  return freedBytes;
}

/** Verifies the pull's own link, which a concurrent trim cannot delete. */
async function takeIfIntact(
  entry: string,
  blob: Descriptor,
  { path, signal, onBytes }: Download,
): Promise<boolean> {
  let isIntact = false;
  try {
    if (!(await succeeds(linkOrCopy(entry, path)))) return false;
    const hash = createHash('sha256');
    for await (const chunk of createReadStream(path, { signal })) hash.update(chunk);
    isIntact = `sha256:${hash.digest('hex')}` === blob.digest;
    if (isIntact) onBytes?.(blob.size);
    return isIntact;
  } finally {
    if (!isIntact) await rm(path, { force: true });
  }
}

async function fill(
  entry: string,
  { open }: BlobSource,
  { blob, download }: { blob: Descriptor; download: Download },
): Promise<void> {
  const path = partOf(entry);
  const isResumed = Boolean(await sizeOf(path));
  try {
    await downloadBlob(open, blob, { ...download, path });
  } catch (error) {
    if (hasCode(error, 'ENOSPC') || !(await sizeOf(path))) await rm(path, { force: true });
    // The earlier bytes may be the damaged ones, as after a power failure. `downloadBlob` has deleted them.
    if (!isResumed || !hasReason(error, 'BadRequest')) throw error;
    await downloadBlob(open, blob, { ...download, path });
  }
  await linkOrCopy(path, download.path);
  await rename(path, entry);
}

async function linkOrCopy(from: string, to: string): Promise<void> {
  await rm(to, { force: true });
  await link(from, to).catch(() => copyFile(from, to, constants.COPYFILE_FICLONE));
}

function partOf(entry: string): string {
  return `${entry}.part`;
}

async function sizeOf(path: string): Promise<number | undefined> {
  return (await stat(path).catch(() => undefined))?.size;
}

async function isOwn(directory: string): Promise<boolean> {
  const found = await stat(directory).catch(() => undefined);
  return found !== undefined && found.uid === process.getuid?.();
}
