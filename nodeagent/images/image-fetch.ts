/**
 * Downloads the blobs that an image's manifest lists, and then verifies and unpacks them. The blobs come from
 * other nodes, from the layer cache or from the registry.
 *
 * Invariant: a failed pull adds neither an image nor an image name to the store. Complete and partial blobs
 * are retained for the next attempt, unless the disk is nearly full.
 */

import { mkdir, rename, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { formatMebibytes } from '../../api/meta/quantity.ts';
import type { FoundManifest, Repository } from '../../api/registry/registry-client.ts';
import { hasCode } from '../../lib/errors.ts';
import { InFlightLimit } from '../../lib/in-flight-limit.ts';
import { isLoopback } from '../../lib/ip-address.ts';
import { succeeds } from '../../lib/succeeds.ts';
import {
  type BlobUser,
  forgetDownloads,
  ownerOfFiles,
  recordDownload,
  reusableBlobs,
} from './blob-access.ts';
import { pinBlobs, removeUnusedBlobs } from './blob-removal.ts';
import { type FreeDiskSpace, freeBytes, noSpace, requireSpace } from './disk-space.ts';
import { grantPrivateAccess } from './image-access.ts';
import { type Descriptor, parseManifest } from './image-manifest.ts';
import type { ResolvedImage } from './image-resolve.ts';
import { addBlob, blobPath, inScratch, makeBlobDirectory } from './image-store.ts';
import type { LayerCache } from './layer-cache.ts';
import type { ProgressReporter } from './progress-report.ts';
import { type Download, downloadBlob } from './registry/download.ts';
import type { PeerFetch } from './registry/image-peers.ts';
import { unpackImage } from './unpack.ts';

export interface FetchOptions extends BlobUser {
  signal: AbortSignal;
  report: ProgressReporter;
  /**
   * Downloads a blob from peer nodes, which are tried before the registry. If unset, only the registry is
   * used.
   */
  fromPeers?: PeerFetch;
  layerCache?: LayerCache | undefined;
  /** Tries to free disk space for the image. */
  freeDiskSpace?: FreeDiskSpace;
  layerUnpacker?: readonly string[] | undefined;
}

/**
 * The number of bytes of disk space needed for each downloaded byte. The compressed layers stay on disk, and
 * the unpacked files additionally take about twice the compressed size.
 */
const diskPerDownload = 3;
const blobsAtOnce = 3;

/**
 * Downloads and unpacks an image. Throws ApiError InsufficientStorage, BadRequest (corrupt data) or the
 * registry's error.
 */
export async function fetchImage(
  image: ResolvedImage,
  manifest: FoundManifest,
  options: FetchOptions,
): Promise<void> {
  const { directory, fingerprint, report, signal, layerCache } = options;
  const { config, layers } = parseManifest(manifest.bytes);
  const digests = [config, ...layers].map(({ digest }) => digest);
  const reusable = await reusableBlobs(options);
  const find = (): Promise<Descriptor[]> => missing([config, ...layers], directory, reusable);
  const bytes = sizeOf(await find()) * diskPerDownload;
  await requireSpace(directory, bytes, options.freeDiskSpace);
  await makeBlobDirectory(directory);
  let wanted: Descriptor[] = [];
  let isFull = false;
  await inScratch(directory, async (scratch) => {
    try {
      await pinBlobs(scratch, [manifest.digest, ...digests]);
      // Look for missing blobs again: garbage collection may have deleted shared ones before they were pinned.
      wanted = await find();
      await fetchBlobs(image, wanted, { ...options, scratch });
      await addBlob(directory, manifest.bytes, manifest.digest);
      // Grant access after the download has proved the credential, and before unpacking, or the image would be public.
      if (fingerprint !== undefined) await grantPrivateAccess(directory, manifest.digest, fingerprint);
      report(`unpacking ${formatMebibytes(sizeOf(layers))}`);
      const unpack = () => unpackImage(directory, manifest.digest, scratch, options.layerUnpacker);
      await (layerCache?.inTurn({ store: directory, digest: manifest.digest, signal }, unpack) ?? unpack());
      await forgetDownloads(options, digests);
    } catch (error) {
      isFull = hasCode(error, 'ENOSPC') || (await freeBytes(directory)) < bytes;
      if (!isFull) await keepParts(wanted, { ...options, scratch });
      throw hasCode(error, 'ENOSPC') ? noSpace(bytes, await freeBytes(directory)) : error;
    }
  }).finally(() => removeUnusedBlobs(directory, isFull ? wanted.map(({ digest }) => digest) : []));
}

function sizeOf(blobs: readonly Descriptor[]): number {
  return blobs.reduce((sum, { size }) => sum + size, 0);
}

async function missing(
  blobs: readonly Descriptor[],
  directory: string,
  reusable: ReadonlySet<string>,
): Promise<Descriptor[]> {
  const unique = [...new Map(blobs.map((blob) => [blob.digest, blob])).values()];
  const sizes = await Promise.all(
    unique.map(({ digest }) => stat(blobPath(directory, digest)).catch(() => undefined)),
  );
  return unique.filter(({ digest, size }, index) => !reusable.has(digest) || sizes[index]?.size !== size);
}

type ScratchOptions = FetchOptions & { scratch: string };

async function fetchBlobs(
  image: ResolvedImage,
  blobs: readonly Descriptor[],
  options: ScratchOptions,
): Promise<void> {
  const { directory, signal, report } = options;
  const slots = new InFlightLimit(blobsAtOnce);
  const failed = new AbortController();
  const either = AbortSignal.any([signal, failed.signal]);
  const receivedBytes = new Map<string, number>();
  const one = async (blob: Descriptor): Promise<void> => {
    either.throwIfAborted();
    const path = partPath(options, blob);
    const onBytes = (bytes: number): void => {
      receivedBytes.set(blob.digest, bytes);
      const sum = [...receivedBytes.values()].reduce((all, each) => all + each, 0);
      report(`${formatMebibytes(sum)} of ${formatMebibytes(sizeOf(blobs))}`);
    };
    await fetchBlob(image, blob, { ...options, download: { path, signal: either, onBytes } });
    await recordDownload(options, blob.digest);
    await rename(path, blobPath(directory, blob.digest));
  };
  // The first failure aborts the other downloads, and is reported as the cause.
  await Promise.all(blobs.map((blob) => slots.run(() => one(blob)).catch((error) => failed.abort(error))));
  failed.signal.throwIfAborted();
}

/**
 * Downloads a blob, trying these sources in order:
 * - Other nodes.
 * - The registry or mirror that resolved the image name.
 * - The image's other registries and mirrors.
 *
 * If part of the blob was downloaded earlier, skips the other nodes and resumes the download from a registry.
 */
async function fetchBlob(
  { client, from, others }: ResolvedImage,
  blob: Descriptor,
  { fromPeers, layerCache, download, ...options }: ScratchOptions & { download: Download },
): Promise<void> {
  const isBegun = await takePart(options, blob);
  if (!isBegun && (await fromPeers?.(blob, download))) return;
  let problem: unknown;
  for (const place of [from, ...others]) {
    try {
      const open = (offset: number) => client.blob(place, blob.digest, offset, download.signal);
      if (!layerCache || !isCacheable(place)) return await downloadBlob(open, blob, download);
      const confirmAccess = () => client.confirmBlob(place, blob.digest, download.signal);
      return await layerCache.download(
        { registryUrl: place.endpoint.url, open, confirmAccess },
        blob,
        download,
      );
    } catch (error) {
      download.signal.throwIfAborted();
      problem ??= error;
      if (!isUnavailable(error)) break;
    }
  }
  throw problem ?? new ApiError('NotFound', blob.digest);
}

/** A loopback address does not identify a registry, because any task can listen there, and its blobs are local anyway. */
export function isCacheable({ endpoint }: Repository): boolean {
  return !isLoopback(new URL(endpoint.url).host);
}

/** Returns whether another repository or credential may succeed where a download has failed. */
export function isUnavailable(error: unknown): boolean {
  return hasReason(error, 'NotFound', 'Unauthorized', 'Forbidden', 'ServiceUnavailable');
}

function partPath({ scratch }: Pick<ScratchOptions, 'scratch'>, { digest }: Descriptor): string {
  return join(scratch, digest.replace(':', '-'));
}

/**
 * Returns the path at which a partially downloaded blob is saved, so that the next pull can resume the
 * download with the same credential. If no pull resumes it, garbage collection deletes the file.
 */
function savedPartPath(options: FetchOptions, { digest }: Descriptor): string {
  return join(options.directory, 'tmp', `part-${ownerOfFiles(options)}-${digest.replace(':', '-')}`);
}

/**
 * Takes over a partially downloaded blob, if there is one, by renaming its file. The rename is atomic, so
 * only one of several concurrent pulls gets the file.
 */
async function takePart(options: ScratchOptions, blob: Descriptor): Promise<boolean> {
  return succeeds(rename(savedPartPath(options, blob), partPath(options, blob)));
}

async function keepParts(blobs: readonly Descriptor[], options: ScratchOptions): Promise<void> {
  await mkdir(join(options.directory, 'tmp'), { recursive: true });
  for (const blob of blobs)
    await rename(partPath(options, blob), savedPartPath(options, blob)).catch(() => {});
}
