/**
 * Unpacks an image from its blobs: validates the layers, applies them in order and publishes the result
 * atomically with a rename.
 */
import { mkdir, mkdtemp, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { sha256 } from '../../api/registry/digests.ts';
import { pipeToFile } from '../../lib/pipe-to-file.ts';
import { runStartCommand } from '../start-command.ts';
import { type Layer, restoreBase, saveBase, sharedLayerCount, type UnpackTarget } from './base-cache.ts';
import { compressionOf, decompressedBytes } from './compression.ts';
import { requireSpace, timeoutFor } from './disk-space.ts';
import { type Descriptor, ociManifest, parseManifest } from './image-manifest.ts';
import { blobPath, imageDirectory, readMeta } from './image-store.ts';
import { checkLayers, type UnpackedSize } from './layer-check.ts';
import { linkLayout } from './oci-layout.ts';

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
  const { config: configBlob, layers } = parseManifest(await readFile(blobPath(directory, digest)));
  const { config = {}, rootfs } = JSON.parse(await readFile(blobPath(directory, configBlob.digest), 'utf8'));
  const staged = join(scratch, `unpacked-${digest.slice(-12)}`);
  await mkdir(staged, { mode: 0o755 });
  const { bytes } = await buildRootfs(
    layers.map((layer, index) => ({ ...layer, diffId: rootfs?.diff_ids?.[index] ?? '' })),
    { directory, scratch, rootfs: join(staged, 'rootfs') },
  );
  const sizeBytes = layers.reduce((sum, { size }) => sum + size, bytes);
  await writeFile(join(staged, 'meta.json'), JSON.stringify({ config, sizeBytes }));
  // Flush the unpacked files to disk before their staging directory is renamed into place. Otherwise a power
  // failure could leave an image with empty files.
  await runStartCommand('sync', ['--file-system', staged], { timeoutMs: timeoutFor(bytes) });
  await mkdir(join(directory, 'images'), { recursive: true, mode: 0o755 });
  // The rename fails if a concurrent unpack of the same image finished first. That is fine, because images
  // with the same digest have the same content.
  await rename(staged, home).catch(async (error: unknown) => {
    if (!(await stat(home).catch(() => undefined))) throw error;
  });
}

/** Starts from a cached base if there is one, and caches the layers that another image on the node has too. */
async function buildRootfs(layers: readonly Layer[], target: UnpackTarget): Promise<UnpackedSize> {
  // Only root can copy files that the image makes unreadable.
  if (process.getuid?.() !== 0) return applyLayers(layers, target);
  let { layerCount, size } = await restoreBase(layers, target);
  const shared = await sharedLayerCount(target.directory, layers, layerCount);
  if (shared > layerCount) {
    size = await applyLayers(layers.slice(layerCount, shared), target, size);
    const { uid, gid } = await stat(target.rootfs);
    // Each umoci run resets the owner of `/` to root, so an image with another owner must be unpacked in one run.
    if (uid !== 0 || gid !== 0) {
      await rm(target.rootfs, { recursive: true });
      return applyLayers(layers, target);
    }
    await saveBase(layers.slice(0, shared), target, size);
    layerCount = shared;
  }
  return applyLayers(layers.slice(layerCount), target, size);
}

/** Validates the layers, and unpacks them over the files that the target already has. */
async function applyLayers(
  layers: readonly Layer[],
  { directory, scratch, rootfs }: UnpackTarget,
  below?: UnpackedSize,
): Promise<UnpackedSize> {
  const size = await checkLayers(
    layers.map(({ digest }) => ({ digest, path: blobPath(directory, digest) })),
    { below },
  );
  await requireSpace(directory, size.bytes - (below?.bytes ?? 0));
  const layout = await mkdtemp(join(scratch, 'layout-'));
  const readable = await readableLayers(directory, layers, layout);
  // umoci unpacks only whole images, so it gets an image that consists of these layers.
  const configBytes = Buffer.from(
    JSON.stringify({ rootfs: { type: 'layers', diff_ids: layers.map(({ diffId }) => diffId) } }),
  );
  const config = {
    mediaType: 'application/vnd.oci.image.config.v1+json',
    digest: sha256(configBytes),
    size: configBytes.length,
  };
  const configFile = join(layout, 'config.json');
  await writeFile(configFile, configBytes);
  const manifest = ociManifest(Buffer.from(JSON.stringify({ config, layers: readable.layers })));
  await linkLayout(directory, layout, { manifest, own: readable.files.set(config.digest, configFile) });
  // When not running as root, unpack all files as owned by the current user.
  const isRoot = process.getuid?.() === 0;
  const owners = isRoot ? [] : ['--rootless'];
  await runStartCommand('umoci', ['raw', 'unpack', ...owners, '--image', `${layout}:image`, rootfs], {
    timeoutMs: timeoutFor(size.bytes),
  });
  // A device node could give access to any of the node's devices. Without root, umoci creates none.
  if (isRoot)
    await runStartCommand('find', [rootfs, '-type', 'b,c', '-delete'], { timeoutMs: timeoutFor(size.bytes) });
  return size;
}

/**
 * Prepares image layers for umoci, the tool that unpacks them. umoci supports only uncompressed and gzip
 * layers, and detects the format from a layer's media type. Layers in other formats are therefore
 * decompressed to temporary files.
 */
async function readableLayers(
  directory: string,
  layers: readonly Layer[],
  scratch: string,
): Promise<{ layers: Descriptor[]; files: Map<string, string> }> {
  const files = new Map<string, string>();
  const readable = layers.map(async ({ diffId, ...layer }, index): Promise<Descriptor> => {
    const blob = blobPath(directory, layer.digest);
    const compression = await compressionOf(blob);
    const mediaType = 'application/vnd.oci.image.layer.v1.tar';
    if (compression === undefined) return { ...layer, mediaType };
    if (compression === 'gzip') return { ...layer, mediaType: `${mediaType}+gzip` };
    const file = join(scratch, `plain-${index}`);
    await pipeToFile(decompressedBytes(blob), file, { mode: 0o600 });
    // The manifest given to umoci must list the decompressed file by its digest. The image configuration
    // already has that digest (the layer's diff ID), so there is no need to hash the file here.
    files.set(diffId, file);
    return { mediaType, digest: diffId, size: (await stat(file)).size };
  });
  return { layers: await Promise.all(readable), files };
}
