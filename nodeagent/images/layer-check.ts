/**
 * Looks through the layers of an image before anything of them is written: what leads out of the image, is a
 * device of the machine, or grows without bound is refused here, with the name of the entry.
 *
 * Absolute paths, and whatever a symbolic link names, are meant inside the image: unpacking never leaves it.
 * Set-user-id bits stay as they are: containers run with no-new-privileges, so they give nobody anything.
 */
import { ApiError, asApiError } from '../../api/meta/api-error.ts';
import { formatBytes } from '../../api/meta/quantity.ts';
import { type ArchiveEntry, isFile } from '../../lib/archive/entry.ts';
import { plainBytes } from './compression.ts';
import type { Descriptor } from './image-manifest.ts';

export interface LayerLimits {
  /** Of all layers together, unpacked. */
  maxBytes: number;
  maxEntries: number;
}

const defaultLimits: LayerLimits = { maxBytes: 64 * 1024 ** 3, maxEntries: 2_000_000 };
/** What a file takes on the disk besides its content. */
const entryBytes = 512;

/** Gives how many bytes the layers unpack to. Throws ApiError BadRequest. */
export async function checkLayers(
  layers: readonly (Pick<Descriptor, 'digest'> & { path: string })[],
  limits: LayerLimits = defaultLimits,
): Promise<number> {
  const { readTar } = await import('../../lib/archive/tar-reader.ts');
  let [bytes, entries] = [0, 0];
  for (const { digest, path } of layers) {
    try {
      for await (const entry of readTar(plainBytes(path))) {
        const problem = entryProblem(entry);
        if (problem !== undefined) throw refused(`${JSON.stringify(entry.path)} ${problem}`);
        bytes += entryBytes + (isFile(entry) ? entry.size : 0);
        entries++;
        if (bytes > limits.maxBytes) throw refused(`it unpacks to more than ${formatBytes(limits.maxBytes)}`);
        if (entries > limits.maxEntries) throw refused(`it has more than ${limits.maxEntries} files`);
      }
    } catch (error) {
      const { message } = asApiError(error);
      throw new ApiError('BadRequest', `layer ${digest.slice(0, 19)} is refused: ${message}`);
    }
  }
  return bytes;
}

function entryProblem({ path, type, linkPath }: ArchiveEntry): string | undefined {
  if (leadsUp(path)) return 'leads out of the image';
  if (type === 'link' && leadsUp(linkPath)) return `is a link that leads out of the image, to ${linkPath}`;
  if (type === 'character-device' || type === 'block-device')
    // What lies in /dev is hidden by the container's own.
    return /^(\.\/)?dev\//.test(path) ? undefined : 'is a device';
  if (type === 'sparse-file') return 'is a sparse file';
  if (type === 'unknown') return 'is a sparse file or has an unknown type';
  return undefined;
}

function leadsUp(path: string): boolean {
  return path.split('/').includes('..');
}

function refused(problem: string): ApiError {
  return new ApiError('BadRequest', problem);
}
