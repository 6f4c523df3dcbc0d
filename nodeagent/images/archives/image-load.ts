/**
 * Images out of archives: `docker save`'s, OCI archives, both compressed as well, and OCI layout directories.
 */
import { link, mkdir, readdir, readFile, stat, symlink } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { formatMebibytes } from '../../../api/meta/quantity.ts';
import { runCommand } from '../../command.ts';
import { foreignBlobs } from '../foreign-blobs.ts';
import { makePublic } from '../image-access.ts';
import { maxManifestBytes } from '../image-manifest.ts';
import { writeName } from '../image-names.ts';
import { type Image, inScratch, listImages, moveBlobs } from '../image-store.ts';
import { type Report, silentReport } from '../report.ts';
import { timeoutFor, unpackImage } from '../unpack.ts';
import { type ArchivedImage, archiveContents } from './archive.ts';
import { plainArchive } from './archive-form.ts';

export interface LoadOptions {
  /** Instead of the only image's own names. */
  name?: string;
  report?: Report;
}

/**
 * Takes in every image of an archive (docker-archive, oci-archive) or OCI layout directory, under its own
 * names, or `name` when it holds one. Throws ApiError BadRequest when it is no such archive.
 */
export function loadImage(
  directory: string,
  archive: string,
  { name, report = silentReport }: LoadOptions = {},
): Promise<Image[]> {
  return inScratch(directory, async (scratch) => {
    // skopeo splits its argument at colons: it must never see the caller's path.
    const source = join(scratch, 'archive');
    await symlink(await plainArchive(resolve(archive), join(scratch, 'plain')), source);
    const contents = await archiveContents(source, name);
    const sizeBytes = (await stat(source)).size;
    const loaded = new Map<string, string[]>();
    for (const [index, image] of contents.entries()) {
      const what = contents.length > 1 ? ` ${index + 1} of ${contents.length}` : '';
      report(`reading image${what} (${formatMebibytes(sizeBytes)})`);
      const layout = join(scratch, `layout-${index}`);
      const digest = await copyIn(directory, image, { layout, sizeBytes });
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

/** Layers stay as they are: to compress them would take longer than all the rest. Gives the image's digest. */
async function copyIn(
  directory: string,
  { source }: ArchivedImage,
  { layout, sizeBytes }: { layout: string; sizeBytes: number },
): Promise<string> {
  await linkLayers(directory, layout);
  const copy = ['copy', '--quiet', '--dest-oci-accept-uncompressed-layers', source, `oci:${layout}:image`];
  await runCommand('skopeo', copy, { timeoutMs: timeoutFor(sizeBytes) });
  const { manifests } = JSON.parse(await readFile(join(layout, 'index.json'), 'utf8'));
  await moveBlobs(layout, directory);
  return manifests[0].digest;
}

/** What an earlier version of the image has brought is not copied again. Manifests, which skopeo writes anew, stay out. */
async function linkLayers(directory: string, layout: string): Promise<void> {
  const [from, to] = [directory, layout].map((each) => join(each, 'blobs', 'sha256')) as [string, string];
  await mkdir(to, { recursive: true });
  const foreign = await foreignBlobs(directory);
  for (const hex of await readdir(from).catch(() => [])) {
    if (foreign.has(`sha256:${hex}`)) continue;
    const { size } = await stat(join(from, hex)).catch(() => ({ size: 0 }));
    // Gone meanwhile: then it is copied.
    if (size > maxManifestBytes) await link(join(from, hex), join(to, hex)).catch(() => {});
  }
}
