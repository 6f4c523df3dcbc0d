/**
 * Images on disk, ready to run. Several agents and the CLI may share one directory without a lock:
 *
 *   images/<sha256 hex>/  rootfs/ (unpacked once), meta.json           appears whole, by a rename
 *   blobs/sha256/<hex>    manifests, configurations and layers as they came; verified, by a rename
 *   names/<escaped name>  what it stands for (image-names.ts)           replaced whole, by a rename
 *   access/<hex>.json     who may use it (image-access.ts)
 *
 * Invariant: whoever sees a name finds its image complete. Images are never changed once there.
 */
import { randomUUID } from 'node:crypto';
import { mkdir, readdir, readFile, rename, rm, utimes } from 'node:fs/promises';
import { join } from 'node:path';
import { isDigest } from '../../api/kinds/tasks/image-digest.ts';
import { type ImageName, normalText, parseReference } from '../../api/kinds/tasks/image-reference.ts';
import type { ImageConfig } from './image-config.ts';
import { layoutIndex, ociManifest, parseManifest } from './image-manifest.ts';
import { lookUp, readNames } from './image-names.ts';
import { readJson, writeWhole } from './whole-file.ts';

export interface Image {
  /** Normal forms, sorted. */
  names: string[];
  /** `sha256:…` of its manifest. */
  digest: string;
  sizeBytes: number;
}

/** An image found and ready to run. */
export interface ReadyImage {
  digest: string;
  rootfs: string;
  config: ImageConfig;
}

/** Runs `work` in a directory of its own beside the images, which is gone afterwards. */
export async function inScratch<T>(directory: string, work: (scratch: string) => Promise<T>): Promise<T> {
  const scratch = join(directory, 'tmp', randomUUID());
  await mkdir(scratch, { recursive: true, mode: 0o755 });
  try {
    return await work(scratch);
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}

/** All images, by their first name. */
export async function listImages(directory: string): Promise<Image[]> {
  const named = new Map<string, string[]>();
  for (const [name, { digest }] of await readNames(directory))
    named.set(digest, [...(named.get(digest) ?? []), name]);
  const images = await Promise.all(
    [...named].map(async ([digest, names]): Promise<Image[]> => {
      const meta = await readMeta(directory, digest);
      return meta ? [{ names: names.sort(), digest, sizeBytes: meta.sizeBytes }] : [];
    }),
  );
  return images.flat().sort((a, b) => ((a.names[0] ?? '') < (b.names[0] ?? '') ? -1 : 1));
}

/** Compressed and unpacked; undefined when the image is not here. */
export async function sizeOf(directory: string, digest: string): Promise<number | undefined> {
  return (await readMeta(directory, digest))?.sizeBytes;
}

/** It is used, now. */
export async function touchImage(directory: string, digest: string, nowMs: number): Promise<void> {
  const path = join(imageDirectory(directory, digest), 'meta.json');
  // Gone meanwhile: whoever wants it will find that out.
  await utimes(path, nowMs / 1000, nowMs / 1000).catch(() => {});
}

/** Undefined when no image of that name or digest is here. */
export async function findImage(directory: string, reference: string): Promise<ReadyImage | undefined> {
  const name = parseReference(reference);
  const digest = name && (await digestNamed(directory, name));
  return digest === undefined ? undefined : imageAt(directory, digest);
}

export async function imageAt(directory: string, digest: string): Promise<ReadyImage | undefined> {
  const meta = await readMeta(directory, digest);
  const rootfs = join(imageDirectory(directory, digest), 'rootfs');
  return meta && { digest, rootfs, config: meta.config };
}

async function digestNamed(directory: string, name: ImageName): Promise<string | undefined> {
  const normal = normalText(name);
  // The id of an image that was loaded.
  if (isDigest(normal)) return normal;
  // The digest of a manifest for many machines stands for the one of this machine's.
  const named = await lookUp(directory, normal);
  return named?.digest ?? (isDigest(name.digest ?? '') ? name.digest : undefined);
}

export async function makeBlobDirectory(directory: string): Promise<void> {
  await mkdir(join(directory, 'blobs', 'sha256'), { recursive: true, mode: 0o755 });
}

/**
 * Takes the blobs of a layout beside the store. A tool that wrote straight into the store would show others
 * half a blob: skopeo empties a manifest that is there and writes it again.
 */
export async function moveBlobs(layout: string, directory: string): Promise<void> {
  await makeBlobDirectory(directory);
  const from = join(layout, 'blobs', 'sha256');
  for (const hex of await readdir(from)) await rename(join(from, hex), blobPath(directory, `sha256:${hex}`));
}

export function addBlob(directory: string, bytes: Buffer, digest: string): Promise<void> {
  return writeWhole(directory, blobPath(directory, digest), bytes);
}

interface Meta {
  config: ImageConfig;
  sizeBytes: number;
}

/** Undefined when the image is not here, just being removed, or damaged. */
export function readMeta(directory: string, digest: string): Promise<Meta | undefined> {
  return readJson(join(imageDirectory(directory, digest), 'meta.json'));
}

export function imageDirectory(directory: string, digest: string): string {
  return join(directory, 'images', digest.slice('sha256:'.length));
}

export function blobPath(directory: string, digest: string): string {
  return join(directory, 'blobs', ...(digest.split(':') as [string, string]));
}

/** Its manifest, as it came and as tools want it, and what that names. */
export async function blobsOf(directory: string, digest: string): Promise<string[]> {
  const bytes = await readFile(blobPath(directory, digest)).catch(() => undefined);
  if (!bytes) return [];
  try {
    const { config, layers } = parseManifest(bytes);
    const [plain] = layoutIndex(ociManifest(bytes)).manifests;
    return [digest, plain.digest, config.digest, ...layers.map((layer) => layer.digest)];
  } catch {
    // It is damaged, and names nothing any more.
    return [digest];
  }
}
