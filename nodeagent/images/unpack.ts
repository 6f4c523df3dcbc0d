/**
 * Unpacks an image from its blobs: validates the layers, applies them in order and publishes the result
 * atomically with a rename.
 */
import { createWriteStream } from 'node:fs';
import { mkdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { runCommand } from '../command.ts';
import { compressionOf, decompressedBytes } from './compression.ts';
import { requireSpace } from './disk-space.ts';
import { type Descriptor, ociManifest, parseManifest } from './image-manifest.ts';
import { blobPath, imageDirectory, readMeta } from './image-store.ts';
import { checkLayers } from './layer-check.ts';
import { linkLayout } from './oci-layout.ts';

/**
 * The disk throughput (1 MB/s) that is assumed when computing timeouts for external tools. On a slower disk,
 * a tool may time out.
 */
const slowestBytesPerMs = 1000;
const leastTimeoutMs = 600_000;

/** Returns the timeout for an external tool that reads or writes this many bytes. */
export function timeoutFor(bytes: number): number {
  return leastTimeoutMs + Math.ceil(bytes / slowestBytesPerMs);
}

/**
 * Unpacks an image whose blobs are all in the node's image store. The caller cleans up the temporary
 * directory `scratch`. Throws ApiError BadRequest or InsufficientStorage.
 */
export async function unpackImage(directory: string, digest: string, scratch: string): Promise<void> {
  const home = imageDirectory(directory, digest);
  if (await stat(home).catch(() => undefined)) {
    if (await readMeta(directory, digest)) return;
    // The image's directory exists but has no valid metadata, so it is corrupt. No container can be using it.
    // Delete it and unpack the image again.
    await rm(home, { recursive: true, force: true });
  }
  const bytes = await readFile(blobPath(directory, digest));
  const { config: configBlob, layers } = parseManifest(bytes);
  const { config = {}, rootfs } = JSON.parse(await readFile(blobPath(directory, configBlob.digest), 'utf8'));
  const unpackedBytes = await checkLayers(
    layers.map((layer) => ({ ...layer, path: blobPath(directory, layer.digest) })),
  );
  await requireSpace(directory, unpackedBytes);
  const layout = join(scratch, `layout-of-${digest.slice(-12)}`);
  const staged = `${layout}-unpacked`;
  await mkdir(staged, { mode: 0o755 });
  const readable = await readableLayers(directory, layers, { diffIds: rootfs?.diff_ids ?? [], scratch });
  const manifest = ociManifest(bytes, readable.layers);
  await linkLayout(directory, layout, { manifest, own: readable.files });
  const source = ['--image', `${layout}:image`, join(staged, 'rootfs')];
  const timeoutMs = timeoutFor(unpackedBytes);
  // When not running as root, unpack all files as owned by the current user.
  const owners = process.getuid?.() === 0 ? [] : ['--rootless'];
  await runCommand('umoci', ['raw', 'unpack', ...owners, ...source], { timeoutMs });
  const sizeBytes = layers.reduce((sum, { size }) => sum + size, unpackedBytes);
  await writeFile(join(staged, 'meta.json'), JSON.stringify({ config, sizeBytes }));
  // Flush the unpacked files to disk before their staging directory is renamed into place. Otherwise a power
  // failure could leave an image with empty files.
  await runCommand('sync', ['--file-system', staged], { timeoutMs });
  await mkdir(join(directory, 'images'), { recursive: true, mode: 0o755 });
  // The rename fails if a concurrent unpack of the same image finished first. That is fine, because images
  // with the same digest have the same content.
  await rename(staged, home).catch(async (error: unknown) => {
    if (!(await stat(home).catch(() => undefined))) throw error;
  });
}

/**
 * Prepares image layers for umoci, the tool that unpacks them. umoci supports only uncompressed and gzip
 * layers, and detects the format from a layer's media type. Layers in other formats are therefore
 * decompressed to temporary files.
 */
async function readableLayers(
  directory: string,
  layers: readonly Descriptor[],
  { diffIds, scratch }: { diffIds: readonly string[]; scratch: string },
): Promise<{ layers: Descriptor[]; files: Map<string, string> }> {
  const files = new Map<string, string>();
  const readable = layers.map(async (layer, index): Promise<Descriptor> => {
    const blob = blobPath(directory, layer.digest);
    const compression = await compressionOf(blob);
    const mediaType = 'application/vnd.oci.image.layer.v1.tar';
    if (compression === undefined) return { ...layer, mediaType };
    if (compression === 'gzip') return { ...layer, mediaType: `${mediaType}+gzip` };
    const file = join(scratch, `plain-${index}`);
    await pipeline(decompressedBytes(blob), createWriteStream(file, { mode: 0o600 }));
    // The manifest given to umoci must list the decompressed file by its digest. The image configuration
    // already has that digest (the layer's diff ID), so there is no need to hash the file here.
    const digest = diffIds[index] ?? '';
    files.set(digest, file);
    return { mediaType, digest, size: (await stat(file)).size };
  });
  return { layers: await Promise.all(readable), files };
}
