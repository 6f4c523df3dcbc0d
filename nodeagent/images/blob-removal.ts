/**
 * Deletes the blobs that nothing needs. A pull or load needs blobs before its image exists, so it pins them in its
 * temporary directory. Pins are files, because several processes can share an image store. The ID of an
 * unpacked layer can stand in place of any blob's digest.
 *
 * Invariant: a blob that exists after it was pinned stays until the pin's directory is deleted.
 */
import { randomUUID } from 'node:crypto';
import { appendFile, readdir, readFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ifMissing } from '../../lib/errors.ts';
import { succeeds } from '../../lib/succeeds.ts';
import { blobPath, blobsOf, readMeta } from './image-store.ts';
import { layersDirectory } from './layers/layer-store.ts';

const pinFile = 'pinned-blobs';

/** Protects blobs from deletion. `scratch` is a directory from `inScratch`. */
export async function pinBlobs(scratch: string, digests: readonly string[]): Promise<void> {
  await appendFile(join(scratch, pinFile), digests.map((digest) => `${digest}\n`).join(''));
}

/** Deletes those of the blobs that are neither pinned nor part of a stored image. */
export async function removeUnusedBlobs(directory: string, digests: readonly string[]): Promise<void> {
  if (digests.length === 0) return;
  const needed = await neededBlobs(directory);
  const moved = new Map<string, string>();
  for (const digest of digests.filter((each) => !needed.has(each))) {
    const trash = join(directory, 'tmp', randomUUID());
    // The rename fails if the blob was never stored, or another process has already removed it.
    if (await succeeds(rename(pathOf(directory, digest), trash))) moved.set(digest, trash);
  }
  if (moved.size === 0) return;
  // Check again and move needed blobs back. Since the first check, a pull may have pinned a blob and found it present.
  const neededNow = await neededBlobs(directory);
  for (const [digest, trash] of moved)
    if (neededNow.has(digest))
      await rename(trash, pathOf(directory, digest)).catch(ifMissing(undefined, 'ENOTEMPTY', 'EEXIST'));
  for (const trash of moved.values()) await rm(trash, { recursive: true, force: true });
}

/** Returns the digests of an image's blobs, and the IDs of its unpacked layers. */
export async function partsOf(directory: string, digest: string): Promise<string[]> {
  return [...(await blobsOf(directory, digest)), ...((await readMeta(directory, digest))?.layers ?? [])];
}

function pathOf(directory: string, part: string): string {
  return part.includes(':') ? blobPath(directory, part) : join(layersDirectory(directory), part);
}

async function neededBlobs(directory: string): Promise<Set<string>> {
  const namesIn = (part: string): Promise<string[]> => readdir(join(directory, part)).catch(ifMissing([]));
  const pinsIn = async (name: string): Promise<string[]> =>
    (await readFile(join(directory, 'tmp', name, pinFile), 'utf8').catch(ifMissing(''))).split('\n');
  // Pins are read first, because a pull stores its image before it drops its pins.
  const pinned = await Promise.all((await namesIn('tmp')).map(pinsIn));
  const stored = await Promise.all(
    (await namesIn('images')).map((hex) => partsOf(directory, `sha256:${hex}`)),
  );
  return new Set([...pinned, ...stored].flat());
}
