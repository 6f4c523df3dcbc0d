/**
 * Unpacks an image from its blobs: validates the layers, applies them in order and publishes the result
 * atomically with a rename.
 */
import { mkdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { InputBudget } from '../../lib/bounded-reader.ts';
import { applyLayers } from './apply-layers.ts';
import { publishDirectory } from './atomic-file.ts';
import { parseManifest } from './image-manifest.ts';
import { blobPath, imageDirectory, readMeta } from './image-store.ts';
import { type LayerMeta, maxStackedLayers } from './layers/layer-store.ts';
import { unpackLayers } from './layers/unpack-layers.ts';

/**
 * Unpacks an image whose blobs are all in the node's image store. The caller cleans up the temporary
 * directory `scratch`. With `layerUnpacker`, the image is stored as layers, and otherwise as one directory.
 * Throws ApiError BadRequest or InsufficientStorage.
 */
export async function unpackImage(
  directory: string,
  digest: string,
  scratch: string,
  layerUnpacker?: readonly string[],
): Promise<void> {
  const home = imageDirectory(directory, digest);
  if (await stat(home).catch(() => undefined)) {
    if (await readMeta(directory, digest)) return;
    // The image's directory exists but has no valid metadata, so it is corrupt. No container can be using it.
    // Delete it and unpack the image again.
    await rm(home, { recursive: true, force: true });
  }
  const { config: configBlob, layers } = parseManifest(await readFile(blobPath(directory, digest)));
  const configJson = await readFile(blobPath(directory, configBlob.digest));
  new InputBudget().countJson(configJson);
  const { config = {}, rootfs } = JSON.parse(configJson.toString());
  const staged = join(scratch, `unpacked-${digest.slice(-12)}`);
  await mkdir(staged, { mode: 0o755 });
  const all = layers.map((layer, index) => ({ ...layer, diffId: rootfs?.diff_ids?.[index] ?? '' }));
  const { bytes, ids, highestOwner }: LayerMeta & { ids?: string[] } =
    layerUnpacker && all.length > 0 && all.length <= maxStackedLayers
      ? await unpackLayers(all, { directory, scratch, layerUnpacker })
      : await applyLayers(all, { directory, scratch, rootfs: join(staged, 'rootfs') });
  const sizeBytes = layers.reduce((sum, { size }) => sum + size, bytes);
  const meta = JSON.stringify({ config, sizeBytes, layers: ids, highestOwner });
  // After a rollback, an agent that cannot mount layers takes the empty meta.json for damage, and pulls the image again.
  await writeFile(join(staged, 'meta.json'), ids ? '' : meta);
  if (ids) await writeFile(join(staged, 'layers.json'), meta);
  await mkdir(join(directory, 'images'), { recursive: true, mode: 0o755 });
  await publishDirectory(staged, home, { bytes });
}
