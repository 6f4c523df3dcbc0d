/** Names the unpacked layers in the image store. Each has a directory with `rootfs` and `layer.json`. */
import { join } from 'node:path';
import { sha256Hex } from '../../../lib/sha256.ts';
import { readState } from '../../../lib/state-file.ts';
import type { Descriptor } from '../image-manifest.ts';
import type { UnpackedSize } from '../layer-check.ts';

export interface Layer extends Descriptor {
  /** The digest of the uncompressed layer, according to the image's configuration. */
  diffId: string;
}

export interface LayerMeta extends UnpackedSize {
  /** The highest user or group ID of the layer's files, if it is known. */
  highestOwner?: number;
  /** Whether the layer has an entry for the top directory, if that is known. */
  hasRoot?: boolean;
}

/** The unpacked layers of one image. */
export interface LayerStack {
  directory: string;
  /** The layers' names in `directory`, lowest first. */
  ids: readonly string[];
}

/** The names of this many layers fit in the 4 KiB that the kernel allows for the options of a mount. */
export const maxStackedLayers = 64;

export function layersDirectory(directory: string): string {
  return join(directory, 'layers');
}

/**
 * A layer's ID covers the layers below it, on which its files can depend. It includes the blob digests: a pull proves
 * that it may read the blobs, but can claim any diff ID.
 */
export function layerIds(layers: readonly Layer[]): string[] {
  const chain = layers.map(({ digest, diffId }) => [digest, diffId]);
  return chain.map((_layer, at) => sha256Hex(JSON.stringify(chain.slice(0, at + 1)), 40));
}

export function readLayerMeta(directory: string, id: string): Promise<LayerMeta | undefined> {
  return readState(join(layersDirectory(directory), id, 'layer.json'));
}
