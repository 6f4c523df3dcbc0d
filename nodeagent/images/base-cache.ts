/**
 * Caches bases: the unpacked lower layers that several images share. Copying a base is much faster than
 * unpacking its layers again (design 0085).
 *
 * Invariant: no image depends on a base, so a base can be deleted at any time. It appears and disappears by a rename.
 */
import { randomUUID } from 'node:crypto';
import { mkdir, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { sha256 } from '../../api/registry/digests.ts';
import { succeeds } from '../../lib/succeeds.ts';
import { runStartCommand } from '../start-command.ts';
import { readJson } from './atomic-file.ts';
import { freeBytes, requireSpace, timeoutFor } from './disk-space.ts';
import { type Descriptor, parseManifest } from './image-manifest.ts';
import { blobPath, inScratch } from './image-store.ts';
import type { UnpackedSize } from './layer-check.ts';

export interface Layer extends Descriptor {
  /** The digest of the uncompressed layer, according to the image's configuration. */
  diffId: string;
}

export interface UnpackTarget {
  /** The image store. */
  directory: string;
  scratch: string;
  rootfs: string;
}

interface BaseMeta {
  /** Distinguishes this base from a later one with the same layers, so that a copy can detect a replacement. */
  id: string;
  size: UnpackedSize;
}

const maxBases = 8;
/** Shared layers are cached as a base only if they total at least this size. Smaller ones unpack quickly anyway. */
const minLayerBytes = 4 * 1024 ** 2;
/** A base may take at most this part of the free disk space. */
const maxDiskShare = 0.1;

/** Copies the longest matching base to the target. Returns its number of layers, which is 0 if there is none. */
export async function restoreBase(
  layers: readonly Layer[],
  { directory, rootfs }: UnpackTarget,
): Promise<{ layerCount: number; size?: UnpackedSize }> {
  for (let layerCount = layers.length; layerCount > 0; layerCount--) {
    const base = basePath(directory, layers.slice(0, layerCount));
    const meta = await readBaseMeta(base);
    if (!meta) continue;
    const { id, size } = meta;
    await requireSpace(directory, size.bytes);
    const isCopied = await succeeds(copy(join(base, 'rootfs'), rootfs, size));
    // Check that the base still exists. If it was deleted during the copy, files can be missing although cp succeeded.
    if (isCopied && (await readBaseMeta(base))?.id === id) return { layerCount, size };
    await rm(rootfs, { recursive: true, force: true });
  }
  return { layerCount: 0 };
}

/** Returns how many lower layers are shared with another stored image, or `cached` if caching more gains little. */
export async function sharedLayerCount(
  directory: string,
  layers: readonly Layer[],
  cached: number,
): Promise<number> {
  let most = cached;
  for (const hex of await readdir(join(directory, 'images')).catch(() => [])) {
    const other = await readFile(blobPath(directory, `sha256:${hex}`))
      .then(parseManifest)
      .catch(() => undefined);
    const different = layers.findIndex(({ digest }, index) => digest !== other?.layers[index]?.digest);
    most = Math.max(most, different < 0 ? layers.length : different);
  }
  return layers.slice(cached, most).reduce((sum, { size }) => sum + size, 0) >= minLayerBytes ? most : cached;
}

/** Stores a copy of the target, which must consist of exactly these layers. */
export async function saveBase(
  layers: readonly Layer[],
  { directory, rootfs }: UnpackTarget,
  size: UnpackedSize,
): Promise<void> {
  if (size.bytes > maxDiskShare * (await freeBytes(directory))) return;
  await removeBases(directory, maxBases - 1);
  await inScratch(directory, async (staged) => {
    await copy(rootfs, join(staged, 'rootfs'), size);
    await writeFile(join(staged, 'meta.json'), JSON.stringify({ id: randomUUID(), size } satisfies BaseMeta));
    await runStartCommand('sync', ['--file-system', staged], { timeoutMs: timeoutFor(size.bytes) });
    await mkdir(join(directory, 'bases'), { recursive: true, mode: 0o700 });
    await rename(staged, basePath(directory, layers));
  }).catch(() => {
    // Another unpack saved the base first, or the disk is full. The image does not need the base.
  });
}

/** Deletes all bases but the `keep` newest, and returns the number of bytes freed. */
export async function removeBases(directory: string, keep = 0): Promise<number> {
  const names = await readdir(join(directory, 'bases')).catch(() => []);
  const bases = await Promise.all(
    names.map(async (name) => {
      const path = join(directory, 'bases', name);
      return { path, savedMs: (await stat(path).catch(() => undefined))?.mtimeMs ?? 0 };
    }),
  );
  let freedBytes = 0;
  for (const { path } of bases.sort((left, right) => right.savedMs - left.savedMs).slice(keep)) {
    freedBytes += (await readBaseMeta(path))?.size.bytes ?? 0;
    // Ignore a failed rename. Another agent that shares the store has removed the base first.
    await inScratch(directory, (trash) => rename(path, join(trash, 'base')).catch(() => {}));
  }
  return freedBytes;
}

/** Includes the blob digests in the path: a pull proves that it may read the blobs, but can claim any diff ID. */
function basePath(directory: string, layers: readonly Layer[]): string {
  const chain = JSON.stringify(layers.map(({ digest, diffId }) => [digest, diffId]));
  return join(directory, 'bases', sha256(Buffer.from(chain)).slice('sha256:'.length));
}

function readBaseMeta(base: string): Promise<BaseMeta | undefined> {
  return readJson(join(base, 'meta.json'));
}

async function copy(from: string, to: string, { bytes }: UnpackedSize): Promise<void> {
  await runStartCommand('cp', ['--archive', '--reflink=auto', '--', from, to], {
    timeoutMs: timeoutFor(bytes),
  });
}
