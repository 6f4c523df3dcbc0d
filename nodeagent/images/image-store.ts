/**
 * The on-disk store of unpacked images. Several agents and the CLI can share it without a lock, because
 * entries appear atomically by a rename:
 *
 *   images/<sha256 hex>/  meta.json, high-owner.json (file-owners.ts), and rootfs/ or layers.json
 *   layers/<id>/          the unpacked layers that images with a layers.json share (layers/layer-store.ts)
 *   blobs/sha256/<hex>    verified manifests, configurations and layers, as downloaded
 *   names/<escaped name>  the digest that a name refers to (image-names.ts)
 *   access/<hex>.json     the credentials that may use a private image (image-access.ts)
 *   downloads/            the blobs that each credential's unfinished pulls have downloaded (blob-access.ts)
 *
 * Invariant: a name always refers to a complete image. Stored images are immutable.
 */
import { randomUUID } from 'node:crypto';
import { mkdir, readdir, readFile, rename, rm, utimes } from 'node:fs/promises';
import { join } from 'node:path';
import { isDigest } from '../../api/kinds/tasks/image-digest.ts';
import { formatReference, type ImageName, parseReference } from '../../api/kinds/tasks/image-reference.ts';
import { ifMissing } from '../../lib/errors.ts';
import { addToGroup } from '../../lib/group-by.ts';
import { readStateSync } from '../../lib/state-file.ts';
import { writeStoreFile } from './atomic-file.ts';
import type { ImageConfig } from './image-config.ts';
import { layoutIndex, ociManifest, parseManifest } from './image-manifest.ts';
import { lookUpImageName, readNames } from './image-names.ts';
import { type LayerStack, layersDirectory } from './layers/layer-store.ts';

export interface Image {
  /** The image's normalized names, sorted. */
  names: string[];
  /** The digest (`sha256:…`) of the image's manifest. */
  digest: string;
  sizeBytes: number;
}

/** An unpacked image that a container can be started from. */
export interface ReadyImage {
  digest: string;
  /** If the image has `layers`, this directory exists only after `flattenImage`. */
  rootfs: string;
  layers?: LayerStack;
  config: ImageConfig;
}

/** Runs `work` in a new temporary directory inside the image store, and deletes the directory afterwards. */
export async function inScratch<T>(directory: string, work: (scratch: string) => Promise<T>): Promise<T> {
  const scratch = join(directory, 'tmp', randomUUID());
  await mkdir(scratch, { recursive: true, mode: 0o755 });
  try {
    return await work(scratch);
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}

/**
 * Lists all images. An image can have several names, so the list is sorted by each image's alphabetically
 * first name.
 */
export async function listImages(directory: string): Promise<Image[]> {
  const named = new Map<string, string[]>();
  for (const [name, { digest }] of await readNames(directory)) addToGroup(named, digest, name);
  const images = await Promise.all(
    [...named].map(async ([digest, names]): Promise<Image[]> => {
      const meta = await readMeta(directory, digest);
      return meta ? [{ names: names.sort(), digest, sizeBytes: meta.sizeBytes }] : [];
    }),
  );
  return images.flat().sort((a, b) => ((a.names[0] ?? '') < (b.names[0] ?? '') ? -1 : 1));
}

/**
 * Returns the image's size in bytes (compressed layers plus unpacked files), or undefined if it is not on the
 * node.
 */
export async function imageSizeBytes(directory: string, digest: string): Promise<number | undefined> {
  return (await readMeta(directory, digest))?.sizeBytes;
}

/** Records that the image was just used, which delays its garbage collection. */
export async function touchImage(directory: string, digest: string, nowMs: number): Promise<void> {
  const path = join(imageDirectory(directory, digest), 'meta.json');
  // Ignore the error if the image was just deleted. The caller will notice the deletion when it tries to use
  // the image.
  await utimes(path, nowMs / 1000, nowMs / 1000).catch(() => {});
}

/** Finds a local image by name or digest. Returns undefined if there is none. */
export async function findImage(directory: string, reference: string): Promise<ReadyImage | undefined> {
  const name = parseReference(reference);
  const digest = name && (await digestNamed(directory, name));
  return digest === undefined ? undefined : imageAt(directory, digest);
}

export async function imageAt(directory: string, digest: string): Promise<ReadyImage | undefined> {
  const meta = await readMeta(directory, digest);
  const rootfs = join(imageDirectory(directory, digest), 'rootfs');
  const layers = meta?.layers && { directory: layersDirectory(directory), ids: meta.layers };
  return meta && { digest, rootfs, config: meta.config, ...(layers && { layers }) };
}

async function digestNamed(directory: string, name: ImageName): Promise<string | undefined> {
  const normal = formatReference(name);
  // If the reference is only a digest, with no name, treat it as the ID of an image that was loaded from an
  // archive.
  if (isDigest(normal)) return normal;
  // The digest in a reference such as `nginx@sha256:…` may be that of a multi-platform index. The node stores
  // the image for its own platform, which has a different digest. So use the digest that was saved for this
  // reference at pull time, and fall back to the digest in the reference.
  const named = await lookUpImageName(directory, normal);
  return named?.digest ?? (isDigest(name.digest ?? '') ? name.digest : undefined);
}

export async function makeBlobDirectory(directory: string): Promise<void> {
  await mkdir(join(directory, 'blobs', 'sha256'), { recursive: true, mode: 0o755 });
}

/**
 * Moves the blobs from a temporary OCI layout directory into the image store. External tools must write to a
 * temporary layout and never directly to the store. The reason is that skopeo truncates and rewrites existing
 * manifests, so a reader of the store could see a partial blob.
 */
export async function moveBlobs(layout: string, directory: string): Promise<void> {
  await makeBlobDirectory(directory);
  const from = join(layout, 'blobs', 'sha256');
  for (const hex of await readdir(from)) await rename(join(from, hex), blobPath(directory, `sha256:${hex}`));
}

export function addBlob(directory: string, bytes: Buffer, digest: string): Promise<void> {
  return writeStoreFile(directory, blobPath(directory, digest), bytes);
}

interface Meta {
  config: ImageConfig;
  sizeBytes: number;
  layers?: string[];
  /** No file has a higher user or group ID than this. */
  highestOwner?: number;
}

/** Reads an image's metadata. Returns undefined if the image is missing, being removed or corrupt. */
export async function readMeta(directory: string, digest: string): Promise<Meta | undefined> {
  const home = imageDirectory(directory, digest);
  return readStateSync<Meta>(join(home, 'meta.json')) ?? readStateSync(join(home, 'layers.json'));
}

export function imageDirectory(directory: string, digest: string): string {
  return join(directory, 'images', digest.slice('sha256:'.length));
}

export function blobPath(directory: string, digest: string): string {
  return join(directory, 'blobs', ...(digest.split(':') as [string, string]));
}

/**
 * Returns the digests of an image's blobs: its manifest (original and OCI form), configuration and layers.
 */
export async function blobsOf(directory: string, digest: string): Promise<string[]> {
  const bytes = await readFile(blobPath(directory, digest)).catch(ifMissing(undefined));
  if (!bytes) return [];
  try {
    const { config, layers } = parseManifest(bytes);
    const [plain] = layoutIndex(ociManifest(bytes)).manifests;
    return [digest, plain.digest, config.digest, ...layers.map((layer) => layer.digest)];
  } catch {
    // The manifest is corrupt, so the blobs that it references are unknown.
    return [digest];
  }
}
