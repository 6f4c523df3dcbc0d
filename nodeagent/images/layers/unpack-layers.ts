/**
 * Unpacks each layer of an image into a directory of its own, which all images with that layer share (design 0085).
 *
 * Invariant: a layer appears in the store by a rename, after its files are on disk.
 */
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { join, resolve } from 'node:path';
import { InFlightLimit } from '../../../lib/in-flight-limit.ts';
import { runStartCommand } from '../../start-command.ts';
import { applyLayers } from '../apply-layers.ts';
import { publishDirectory } from '../atomic-file.ts';
import { pinBlobs } from '../blob-removal.ts';
import { freeBytes, timeoutFor } from '../disk-space.ts';
import { blobPath } from '../image-store.ts';
import { requireWithinLimits } from '../layer-check.ts';
import { type Layer, type LayerMeta, layerIds, layersDirectory, readLayerMeta } from './layer-store.ts';
import { openView } from './merged-view.ts';
import type { PlainLayer } from './plain-layer.ts';

export interface LayersTarget {
  /** The image store. */
  directory: string;
  scratch: string;
  /** The command that runs main.ts. */
  layerUnpacker: readonly string[];
}

const maxParallelLayers = 4;
/** The agent unpacks a layer of up to this size itself, because starting a process would take longer. */
const smallLayer = { blobBytes: 8 * 2 ** 20, maxBytes: 64 * 2 ** 20 };
/** A layer that expands more than this is left to `applyLayers`, which measures it before it writes anything. */
const maxExpansion = { factor: 32, extraBytes: 16 * 2 ** 20 };

/** Returns the layers' IDs and their totals. Throws ApiError BadRequest or InsufficientStorage. */
export async function unpackLayers(
  layers: readonly Layer[],
  target: LayersTarget,
): Promise<LayerMeta & { ids: string[] }> {
  const { directory, scratch } = target;
  const ids = layerIds(layers);
  await mkdir(layersDirectory(directory), { recursive: true, mode: 0o700 });
  await pinBlobs(scratch, ids);
  const slots = new InFlightLimit(Math.min(maxParallelLayers, availableParallelism() + 1));
  let hasEnded = false;
  const attempts = ids.map(async (id, at) => {
    const stored = await readLayerMeta(directory, id);
    if (stored) return stored;
    const meta = await slots.run(async () => (hasEnded ? undefined : unpackIfPlain(layers[at]!, id, target)));
    return meta && publish(id, meta, target);
  });
  const settled = Promise.allSettled(attempts);
  const total = { ids, bytes: 0, entries: 0, highestOwner: 0 };
  try {
    for (const [at, id] of ids.entries()) {
      const meta =
        (await attempts[at]) ??
        (await publish(id, await unpackOver(layers[at]!, { id, below: ids.slice(0, at) }, target), target));
      total.bytes += meta.bytes;
      total.entries += meta.entries;
      total.highestOwner = Math.max(total.highestOwner, meta.highestOwner ?? Number.MAX_SAFE_INTEGER);
      requireWithinLimits(total);
    }
    return total;
  } finally {
    hasEnded = true;
    await settled;
  }
}

/** Returns undefined after any failure. `unpackOver` then either succeeds or explains what is wrong. */
async function unpackIfPlain(
  { digest, diffId, size }: Layer,
  id: string,
  { directory, scratch, layerUnpacker: [program = '', ...args] }: LayersTarget,
): Promise<LayerMeta | undefined> {
  const rootfs = resolve(scratch, id, 'rootfs');
  await mkdir(join(scratch, id), { mode: 0o700 });
  const share = (await freeBytes(directory)) / (2 * maxParallelLayers);
  const maxBytes = Math.min(share, size * maxExpansion.factor + maxExpansion.extraBytes);
  const layer: PlainLayer = { blob: blobPath(directory, digest), diffId, rootfs, maxBytes };
  try {
    if (size > smallLayer.blobBytes)
      return JSON.parse(
        await runStartCommand(program, [...args, JSON.stringify(layer)], { timeoutMs: timeoutFor(maxBytes) }),
      );
    const { unpackPlainLayer } = await import('./plain-layer.ts');
    return await unpackPlainLayer({ ...layer, maxBytes: Math.min(maxBytes, smallLayer.maxBytes) });
  } catch {
    await rm(rootfs, { recursive: true, force: true });
    return undefined;
  }
}

/** Applies a layer to an overlay of those below it, so that the kernel records what the layer changes. */
async function unpackOver(
  layer: Layer,
  { id, below }: { id: string; below: readonly string[] },
  { directory, scratch }: LayersTarget,
): Promise<LayerMeta> {
  const [upper, work] = [resolve(scratch, id), resolve(scratch, `${id}-work`)];
  for (const path of [join(upper, 'rootfs'), work]) await mkdir(path, { mode: 0o755 });
  const view = await openView({ directory: layersDirectory(directory), ids: below }, { upper, work });
  return applyLayers([layer], { directory, scratch, rootfs: view.rootfs }).finally(() => view.close());
}

async function publish(
  id: string,
  meta: LayerMeta,
  { directory, scratch }: LayersTarget,
): Promise<LayerMeta> {
  const staged = join(scratch, id);
  await writeFile(join(staged, 'layer.json'), JSON.stringify(meta));
  await publishDirectory(staged, join(layersDirectory(directory), id), {
    bytes: meta.bytes,
    isStored: () => readLayerMeta(directory, id),
  });
  return meta;
}
