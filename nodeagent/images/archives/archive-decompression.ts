/** Decompresses image archives, using at most half of the free disk space. */
import { stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { ApiError } from '../../../api/meta/api-error.ts';
import { formatMebibytes } from '../../../api/meta/quantity.ts';
import { InputLimitError } from '../../../lib/bounded-reader.ts';
import { pipeToFile } from '../../../lib/pipe-to-file.ts';
import { compressionOf, decompressedBytes } from '../compression.ts';
import { freeBytes } from '../disk-space.ts';

/**
 * Decompresses the archive to `path` and returns that path, or returns `archive` if it is not compressed.
 * Throws ApiError BadRequest or InsufficientStorage.
 */
export async function decompressArchive(archive: string, path: string): Promise<string> {
  if ((await stat(archive).catch(() => undefined))?.isFile() !== true) return archive;
  if ((await compressionOf(archive)) === undefined) return archive;
  const maxBytes = (await freeBytes(dirname(path))) / 2;
  try {
    await pipeToFile(decompressedBytes(archive, maxBytes), path, { mode: 0o600 });
  } catch (error) {
    if (error instanceof InputLimitError)
      throw new ApiError(
        'InsufficientStorage',
        `not enough disk space on the node: the image archive decompresses to more than ${formatMebibytes(maxBytes)}`,
      );
    if (error instanceof ApiError) throw error;
    throw new ApiError('BadRequest', 'the image archive is corrupt and cannot be decompressed', {}, error);
  }
  return path;
}
