/**
 * Validates an image's layers before they are unpacked. An image is rejected if it contains a path that escapes
 * the root directory. The error then names the offending entry. An image is also rejected if it exceeds the size
 * limits.
 *
 * Absolute paths and absolute symlink targets are allowed, because unpacking resolves them inside the image.
 * Setuid bits are allowed, because containers run with no-new-privileges. Device nodes are deleted after
 * unpacking.
 */
import { ApiError, asApiError } from '../../api/meta/api-error.ts';
import { formatBytes } from '../../api/meta/quantity.ts';
import { type ArchiveEntry, isFile } from '../../lib/archive/entry.ts';
import type { TarEntry } from '../../lib/archive/tar-reader.ts';
import { decompressedBytes } from './compression.ts';
import type { Descriptor } from './image-manifest.ts';

export interface LayerLimits {
  /** The maximum unpacked size of all layers together. */
  maxBytes: number;
  maxEntries: number;
}

export interface UnpackedSize {
  bytes: number;
  entries: number;
}

const defaultLimits: LayerLimits = { maxBytes: 64 * 1024 ** 3, maxEntries: 2_000_000 };
/** The estimated disk overhead of a file, in addition to its content. */
export const entryBytes = 512;

/** Validates the layers and returns their size. Throws ApiError BadRequest. */
export async function checkLayers(
  layers: readonly (Pick<Descriptor, 'digest'> & { path: string })[],
  { limits = defaultLimits, onEntry }: { limits?: LayerLimits; onEntry?: (entry: TarEntry) => void } = {},
): Promise<UnpackedSize> {
  const { readTar } = await import('../../lib/archive/tar-reader.ts');
  let [bytes, entries] = [0, 0];
  for (const { digest, path } of layers) {
    try {
      for await (const entry of readTar(decompressedBytes(path))) {
        const problem = entryProblem(entry);
        if (problem !== undefined) throw refused(`${JSON.stringify(entry.path)} ${problem}`);
        bytes += entryBytes + (isFile(entry) ? entry.size : 0);
        entries++;
        onEntry?.(entry);
        requireWithinLimits({ bytes, entries }, limits);
      }
    } catch (error) {
      const { message } = asApiError(error);
      throw new ApiError('BadRequest', `invalid image layer ${digest.slice(0, 19)}: ${message}`);
    }
  }
  return { bytes, entries };
}

export function requireWithinLimits({ bytes, entries }: UnpackedSize, limits = defaultLimits): void {
  if (bytes > limits.maxBytes)
    throw refused(
      `the image unpacks to more than ${formatBytes(limits.maxBytes)}, which is the maximum image size that Gantry supports`,
    );
  if (entries > limits.maxEntries) throw refused(`the image has more than ${limits.maxEntries} files`);
}

function entryProblem({ path, type, linkPath }: ArchiveEntry): string | undefined {
  if (hasParentSegment(path)) return 'is a path outside the image root';
  if (type === 'link' && hasParentSegment(linkPath))
    return `is a hard link to a path outside the image root: ${linkPath}`;
  if (type === 'sparse-file') return 'is a sparse file';
  if (type === 'unknown')
    return 'is a sparse file or has an unknown type; Gantry supports neither in an image';
  return undefined;
}

function hasParentSegment(path: string): boolean {
  return path.split('/').includes('..');
}

function refused(problem: string): ApiError {
  return new ApiError('BadRequest', problem);
}
