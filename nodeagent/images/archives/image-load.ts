/**
 * Loads images from `docker save` archives and OCI archives (optionally compressed), and from OCI layout
 * directories.
 */

import { link, mkdir, readdir, readFile, stat, symlink } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { formatMebibytes } from '../../../api/meta/quantity.ts';
import { maxManifestBytes } from '../../../api/registry/digests.ts';
import { policyFlags } from '../../../lib/engines.ts';
import { runCommand } from '../../command.ts';
import { reusableBlobs } from '../blob-access.ts';
import { pinBlobs } from '../blob-removal.ts';
import { timeoutFor } from '../disk-space.ts';
import { makePublic } from '../image-access.ts';
import { writeName } from '../image-names.ts';
import { type Image, inScratch, listImages, moveBlobs } from '../image-store.ts';
import { type ProgressReporter, silentReport } from '../progress-report.ts';
import { unpackImage } from '../unpack.ts';
import { type ArchivedImage, archiveContents } from './archive.ts';
import { decompressArchive } from './archive-decompression.ts';

export interface LoadOptions {
  /** Overrides the image's name. Only valid for an archive with a single image. */
  name?: string;
  report?: ProgressReporter;
}

/**
 * Loads every image in an archive (docker-archive, oci-archive) or OCI layout directory. Each image keeps its
 * name. If there is only one image, `name` can give it a different name. Throws ApiError BadRequest if the
 * archive is invalid.
 */
export function loadImage(
  directory: string,
  archive: string,
  { name, report = silentReport }: LoadOptions = {},
): Promise<Image[]> {
  return inScratch(directory, async (scratch) => {
    // The caller's path may contain colons, and skopeo splits its argument at colons. Pass skopeo a symlink
    // to the archive instead.
    const source = join(scratch, 'archive');
    await symlink(await decompressArchive(resolve(archive), join(scratch, 'plain')), source);
    const contents = await archiveContents(source, name);
    const sizeBytes = (await stat(source)).size;
    const loaded = new Map<string, string[]>();
    for (const [index, image] of contents.entries()) {
      const what = contents.length > 1 ? ` ${index + 1} of ${contents.length}` : '';
      report(`reading image${what} (${formatMebibytes(sizeBytes)})`);
      const layout = join(scratch, `layout-${index}`);
      const digest = await copyIn(directory, image, { scratch, layout, sizeBytes });
      report(`unpacking image${what}`);
      await unpackImage(directory, digest, scratch);
      await makePublic(directory, digest);
      for (const each of image.names) await writeName(directory, each, { digest, origin: 'loaded' });
      loaded.set(digest, [...(loaded.get(digest) ?? []), ...image.names]);
    }
    const known = await listImages(directory);
    return [...loaded].map(([digest, names]) => {
      const sizeBytes = known.find((image) => image.digest === digest)?.sizeBytes ?? 0;
      return { names, digest, sizeBytes };
    });
  });
}

/**
 * Copies an image's blobs into the store and returns its digest. Uncompressed layers stay uncompressed,
 * because compressing them would take most of the load time.
 */
async function copyIn(
  directory: string,
  { source }: ArchivedImage,
  { scratch, layout, sizeBytes }: { scratch: string; layout: string; sizeBytes: number },
): Promise<string> {
  await linkLayers(directory, layout);
  const copy = ['copy', '--quiet', '--dest-oci-accept-uncompressed-layers', source, `oci:${layout}:image`];
  await runCommand('skopeo', [...policyFlags('--policy'), ...copy], { timeoutMs: timeoutFor(sizeBytes) });
  const { manifests } = JSON.parse(await readFile(join(layout, 'index.json'), 'utf8'));
  const blobs = await readdir(join(layout, 'blobs', 'sha256'));
  await pinBlobs(
    scratch,
    blobs.map((hex) => `sha256:${hex}`),
  );
  await moveBlobs(layout, directory);
  return manifests[0].digest;
}

/**
 * Hard-links layers from the image store into `layout`, the OCI layout directory that skopeo writes to.
 * skopeo then does not copy those layers again. Manifests are not linked, because skopeo would overwrite the
 * stored files.
 */
async function linkLayers(directory: string, layout: string): Promise<void> {
  const [from, to] = [directory, layout].map((each) => join(each, 'blobs', 'sha256')) as [string, string];
  await mkdir(to, { recursive: true });
  const reusable = await reusableBlobs({ directory });
  for (const hex of await readdir(from).catch(() => [])) {
    if (!reusable.has(`sha256:${hex}`)) continue;
    const { size } = await stat(join(from, hex)).catch(() => ({ size: 0 }));
    // Ignore link errors. Linking fails if the blob has just been deleted from the image store. In that case,
    // skopeo copies the blob from the archive.
    if (size > maxManifestBytes) await link(join(from, hex), join(to, hex)).catch(() => {});
  }
}
