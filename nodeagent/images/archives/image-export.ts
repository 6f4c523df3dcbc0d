/** Exports an image from the node's image store as an archive. */

import { access, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { normalReference } from '../../../api/kinds/tasks/image-reference.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import { policyFlags } from '../../../lib/engines.ts';
import { runCommand } from '../../command.ts';
import { timeoutFor } from '../disk-space.ts';
import { ociManifest } from '../image-manifest.ts';
import { blobPath, findImage, imageSizeBytes, inScratch } from '../image-store.ts';
import { linkLayout } from '../oci-layout.ts';

export type ArchiveFormat = 'oci-archive' | 'docker-archive';

export interface ExportOptions {
  digest: string;
  format: ArchiveFormat;
  /** The name of the image inside the archive. */
  name: string;
}

/**
 * Exports the named image to a temporary archive, and calls `use` with the archive's path. Deletes the
 * archive afterwards. Throws ApiError NotFound if the image is not on the node.
 */
export async function exportImage(
  directory: string,
  { reference, format }: { reference: string; format: ArchiveFormat },
  use: (archive: string) => Promise<void>,
): Promise<void> {
  const image = await findImage(directory, reference);
  const name = normalReference(reference)?.replace(/@.*$/, ':saved');
  if (!image || name === undefined) throw new ApiError('NotFound', `image ${reference} is not on the node`);
  await withArchive(directory, { digest: image.digest, format, name }, use);
}

/**
 * Exports the image with this digest to a temporary archive, calls `use` with the archive's path, and then
 * deletes the archive. Throws ApiError Gone if the image's blobs are not stored on the node.
 */
export async function withArchive(
  directory: string,
  { digest, format, name }: ExportOptions,
  use: (archive: string) => Promise<void>,
): Promise<void> {
  await access(blobPath(directory, digest)).catch(() => {
    throw new ApiError(
      'Gone',
      `cannot export image ${name}: its layers are not stored on the node; load the image again first`,
    );
  });
  await inScratch(directory, async (scratch) => {
    const layout = join(scratch, 'layout');
    const manifest = ociManifest(await readFile(blobPath(directory, digest)));
    await linkLayout(directory, layout, { manifest });
    const archive = join(scratch, 'archive.tar');
    const copy = ['copy', '--quiet', `oci:${layout}:image`, `${format}:${archive}:${name}`];
    await runCommand('skopeo', [...policyFlags('--policy'), ...copy], {
      timeoutMs: timeoutFor((await imageSizeBytes(directory, digest)) ?? 0),
    });
    await use(archive);
  });
}
