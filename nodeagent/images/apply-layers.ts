/** Unpacks image layers into one directory with umoci. */
import { mkdtemp, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { sha256 } from '../../api/registry/digests.ts';
import { pipeToFile } from '../../lib/pipe-to-file.ts';
import { highestId, isRootless } from '../rootless.ts';
import { runStartCommand } from '../start-command.ts';
import { compressionOf, decompressedBytes } from './compression.ts';
import { requireSpace, timeoutFor } from './disk-space.ts';
import { type Descriptor, ociManifest } from './image-manifest.ts';
import { blobPath } from './image-store.ts';
import { checkLayers, type UnpackedSize } from './layer-check.ts';
import type { Layer } from './layers/layer-store.ts';
import { linkLayout } from './oci-layout.ts';

interface UnpackTarget {
  /** The image store. */
  directory: string;
  scratch: string;
  rootfs: string;
}

/** Validates the layers, and unpacks them over the files that the target already has. */
export async function applyLayers(
  layers: readonly Layer[],
  { directory, scratch, rootfs }: UnpackTarget,
): Promise<UnpackedSize> {
  const unmapped = new Set<number>();
  const size = await checkLayers(
    layers.map(({ digest }) => ({ digest, path: blobPath(directory, digest) })),
    {
      onEntry({ header }) {
        const { uid = header.uid, gid = header.gid } = (header.pax ?? {}) as { uid?: string; gid?: string };
        for (const id of [Number(uid), Number(gid)]) if (isRootless && id > highestId) unmapped.add(id);
      },
    },
  );
  await requireSpace(directory, size.bytes);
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
  const owners = isRoot ? ownerFlags(unmapped) : ['--rootless'];
  await runStartCommand('umoci', ['raw', 'unpack', ...owners, '--image', `${layout}:image`, rootfs], {
    timeoutMs: timeoutFor(size.bytes),
  });
  // A device node could give access to any of the node's devices. Without root, umoci creates none.
  if (isRoot)
    await runStartCommand('find', [rootfs, '-type', 'b,c', '-delete'], { timeoutMs: timeoutFor(size.bytes) });
  return size;
}

/** Gives the user `nobody` the files whose owners a rootless node lacks. A user namespace shows such files that way too. */
function ownerFlags(unmapped: ReadonlySet<number>): string[] {
  if (unmapped.size === 0) return [];
  const nobody = Math.min(65_534, highestId);
  const ranges = [`0:0:${highestId + 1}`, ...[...unmapped].map((id) => `${id}:${nobody}:1`)];
  return ranges.flatMap((range) => [`--uid-map=${range}`, `--gid-map=${range}`]);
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
