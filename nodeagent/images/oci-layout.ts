/**
 * Presents a stored image as an OCI layout for skopeo and umoci. The layout's blobs are symlinks and must
 * only be read.
 */
import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';
import { sha256 } from '../../api/registry/digests.ts';
import { layoutIndex, parseManifest } from './image-manifest.ts';
import { blobPath } from './image-store.ts';

/**
 * Creates an OCI image layout at `path` that contains one image, named `image`. `manifest` must use OCI media
 * types. Blobs are symlinked from the node's image store. To take a blob from another file instead, map its
 * digest to that file in `own`.
 */
export async function linkLayout(
  directory: string,
  path: string,
  { manifest, own = new Map() }: { manifest: Buffer; own?: ReadonlyMap<string, string> },
): Promise<void> {
  const blobs = join(path, 'blobs', 'sha256');
  await mkdir(blobs, { recursive: true, mode: 0o755 });
  const { config, layers } = parseManifest(manifest);
  for (const digest of new Set([config, ...layers].map((each) => each.digest))) {
    const file = resolve(own.get(digest) ?? blobPath(directory, digest));
    await symlink(file, join(blobs, basename(blobPath('', digest))));
  }
  await writeFile(join(blobs, basename(blobPath('', sha256(manifest)))), manifest);
  await writeFile(join(path, 'index.json'), JSON.stringify(layoutIndex(manifest)));
  await writeFile(join(path, 'oci-layout'), '{"imageLayoutVersion":"1.0.0"}');
}
