/**
 * Garbage-collects unused images, least recently used first. An image is removed atomically by a rename. If a
 * removal is interrupted, the next collection cleans up after it.
 *
 * Invariant: an image is retained in each of these cases:
 * - A container has the image mounted.
 * - A task on this agent may need the image to restart.
 * - The image was preloaded or recently used.
 * - The image was loaded from an archive, so the node cannot pull it again. Only a user's prune removes it.
 */
import { randomUUID } from 'node:crypto';
import { lstat, mkdir, readdir, readFile, rename, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { ifMissing } from '../../lib/errors.ts';
import { addToGroup } from '../../lib/group-by.ts';
import { readPreloaded } from './archives/preload.ts';
import { downloadRecords } from './blob-access.ts';
import { partsOf, removeUnusedBlobs } from './blob-removal.ts';
import { readNames, removeName } from './image-names.ts';
import { blobPath, imageDirectory, imageSizeBytes, readMeta } from './image-store.ts';
import { layersDirectory, readLayerMeta } from './layers/layer-store.ts';
import { closeStaleViews } from './layers/merged-view.ts';
import { storedRepositoryOf } from './registry/cluster-registry.ts';

export interface ImageGcOptions {
  nowMs: number;
  /**
   * Returns the digests of the images that tasks currently need, even if no container is running from them.
   */
  inUse: () => Promise<ReadonlySet<string>>;
  /** An image is retained if it was last used less than this many milliseconds ago. */
  minAgeMs: number;
  /** Stop after freeing this many bytes. If unset, all unused images are removed. */
  bytes?: number;
  /** Whether to remove images that were loaded from archives too. */
  removesLoaded?: boolean;
  /** The digests of the only images that may be removed. */
  candidates?: readonly string[];
}

export interface ImageGcResult {
  removed: { digest: string; names: string[]; sizeBytes: number }[];
  freedBytes: number;
}

/**
 * Interrupted image pulls and loads can leave files behind. Those files are deleted once they are at least
 * this old.
 */
const leftoverMs = 3_600_000;

export async function collectImages(directory: string, collection: ImageGcOptions): Promise<ImageGcResult> {
  const { nowMs, bytes = Number.POSITIVE_INFINITY } = collection;
  const collected: ImageGcResult = { removed: [], freedBytes: 0 };
  const digests = collection.candidates ?? (await byLastUse(directory)).map(({ digest }) => digest);
  for (const digest of digests) {
    if (collected.freedBytes >= bytes) break;
    // Check whether each image is in use just before removing it. Earlier removals may have taken a long
    // time, so an earlier check could be out of date.
    if (await isUsed(directory, digest, collection)) continue;
    const { sizeBytes = 0, layers = [] } = (await readMeta(directory, digest)) ?? {};
    const names = await removeImage(directory, digest);
    if (!names) continue;
    collected.removed.push({ digest, names, sizeBytes });
    collected.freedBytes += sizeBytes;
    // The layers that another image shares are still there.
    for (const id of layers) collected.freedBytes -= (await readLayerMeta(directory, id))?.bytes ?? 0;
  }
  await removeLeftovers(directory, nowMs);
  await closeStaleViews();
  return collected;
}

/**
 * Returns the digests of the images from the cluster's registry that were last used before `usedBeforeMs`. Leaves out
 * the `kept` most recently used ones of each repository, and those that also have another name.
 */
export async function supersededImages(
  directory: string,
  kept: number,
  usedBeforeMs: number,
): Promise<string[]> {
  const repositories = new Map<string, (string | undefined)[]>();
  for (const [name, { digest }] of await readNames(directory))
    addToGroup(repositories, digest, storedRepositoryOf(name));
  if (![...repositories.values()].flat().some(Boolean)) return [];
  const seen = new Map<string | undefined, number>();
  const superseded: string[] = [];
  for (const { digest, atMs } of (await byLastUse(directory)).reverse()) {
    const own = [...new Set(repositories.get(digest) ?? [undefined])];
    for (const repository of own) seen.set(repository, (seen.get(repository) ?? 0) + 1);
    if (
      atMs < usedBeforeMs &&
      own.every((repository) => repository !== undefined && seen.get(repository)! > kept)
    )
      superseded.push(digest);
  }
  return superseded;
}

/** Returns all images with the time of their last use, least recently used first. */
async function byLastUse(directory: string): Promise<{ digest: string; atMs: number }[]> {
  const digests = (await readdir(join(directory, 'images')).catch(ifMissing([]))).map(
    (hex) => `sha256:${hex}`,
  );
  const used = await Promise.all(
    digests.map(async (digest) => ({ digest, atMs: await usedAtMs(directory, digest) })),
  );
  return used.sort((one, other) => one.atMs - other.atMs);
}

async function isUsed(
  directory: string,
  digest: string,
  { nowMs, inUse, minAgeMs, removesLoaded }: ImageGcOptions,
): Promise<boolean> {
  if (nowMs - (await usedAtMs(directory, digest)) < minAgeMs) return true;
  if (!removesLoaded && (await isLoaded(directory, digest))) return true;
  // An image is in use if its directory appears in /proc/self/mountinfo. That file lists both the lower
  // directories of overlay mounts and the sources of idmapped mounts. An overlay of layers has it as its name.
  const mounts = await readFile('/proc/self/mountinfo', 'utf8').catch(ifMissing(''));
  if (mounts.includes(`${imageDirectory('/', digest)}/`)) return true;
  const preloaded = Object.values(await readPreloaded(directory)).flat();
  return preloaded.includes(digest) || (await inUse()).has(digest);
}

/** An image stops counting as loaded when its last name is given to another image. */
async function isLoaded(directory: string, digest: string): Promise<boolean> {
  const named = [...(await readNames(directory)).values()];
  return named.some((image) => image.digest === digest && image.origin === 'loaded');
}

/** Returns when the image was last used, which is stored as the mtime of its meta.json. */
async function usedAtMs(directory: string, digest: string): Promise<number> {
  const found = await stat(join(imageDirectory(directory, digest), 'meta.json')).catch(ifMissing(undefined));
  return found?.mtimeMs ?? 0;
}

/** Returns the image's names, or undefined if another agent that shares the store has removed it first. */
async function removeImage(directory: string, digest: string): Promise<string[] | undefined> {
  const named = [...(await readNames(directory))].filter(([, image]) => image.digest === digest);
  const names = named.map(([name]) => name).sort();
  const blobs = await partsOf(directory, digest);
  const trashPath = join(directory, 'tmp', randomUUID());
  await mkdir(join(directory, 'tmp'), { recursive: true });
  const isMoved = await rename(imageDirectory(directory, digest), trashPath).then(
    () => true,
    ifMissing(false),
  );
  if (!isMoved) return undefined;
  for (const name of names) await removeName(directory, name);
  // Delete the image's access list only after the image itself. A private image without its access list would
  // appear to be public.
  await rm(join(directory, 'access', `${digest.slice('sha256:'.length)}.json`), { force: true });
  await removeUnusedBlobs(directory, blobs);
  await rm(trashPath, { recursive: true, force: true });
  return names;
}

/** Deletes files left by interrupted pulls, loads and removals. */
async function removeLeftovers(directory: string, nowMs: number): Promise<void> {
  const isOld = async (path: string): Promise<boolean> => {
    const found = await lstat(path).catch(() => undefined);
    return found !== undefined && nowMs - found.mtimeMs > leftoverMs;
  };
  for (const name of await readdir(join(directory, 'tmp')).catch(() => [])) {
    const path = join(directory, 'tmp', name);
    // Check the files too, because a long download does not update its directory's modification time.
    const files = (await readdir(path).catch(() => [])).map((file) => join(path, file));
    if ((await Promise.all([path, ...files].map(isOld))).every(Boolean))
      await rm(path, { recursive: true, force: true });
  }
  for (const name of await readdir(join(directory, downloadRecords)).catch(() => [])) {
    const path = join(directory, downloadRecords, name);
    if (await isOld(path)) await rm(path, { force: true });
  }
  for (const [name, { digest }] of await readNames(directory))
    if ((await imageSizeBytes(directory, digest)) === undefined) await removeName(directory, name);
  const old: string[] = [];
  for (const hex of await readdir(join(directory, 'blobs', 'sha256')).catch(() => []))
    if (await isOld(blobPath(directory, `sha256:${hex}`))) old.push(`sha256:${hex}`);
  await removeUnusedBlobs(directory, [
    ...old,
    ...(await readdir(layersDirectory(directory)).catch(() => [])),
  ]);
  // Earlier releases cached copies of shared layers here.
  await rm(join(directory, 'bases'), { recursive: true, force: true });
}
