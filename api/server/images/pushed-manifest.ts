/** Checks a manifest that a client pushes, and summarizes it for the StoredImage. Pure functions. */

import { parseBoundedJson } from '../../../lib/bounded-reader.ts';
import { type ImageVersion, maxLargeLayers } from '../../kinds/images/stored-image.ts';
import { isDigest } from '../../kinds/tasks/image-digest.ts';
import { ApiError } from '../../meta/api-error.ts';

export interface PushedManifest {
  bytes: number;
  configDigest?: string;
  /** The digests of the configuration and the layers. */
  blobs: string[];
  /** For a multi-platform image, the digests of its platforms. */
  manifests?: string[];
}

/** The most layers or platforms. Each costs a request to docker-registry, and runtimes stop at about 128 layers. */
const maxEntries = 1000;
const largeLayerBytes = 1024 ** 2;

/** Throws ApiError BadRequest for an invalid manifest, which docker-registry would answer with status 500. */
export function parseManifest(body: Buffer, mediaType: string): PushedManifest {
  const { schemaVersion, config, layers, manifests } = fieldsOf(body);
  if (schemaVersion !== 2) throw invalid('schemaVersion must be 2');
  if (/index|list/.test(mediaType))
    return { bytes: body.length, blobs: [], manifests: digestsOf(manifests, 'manifests') };
  const configDigest = digestOf(config, 'config');
  return { bytes: body.length, configDigest, blobs: [configDigest, ...digestsOf(layers, 'layers')] };
}

/** `sizes` has the stored size of each blob. Throws ApiError Conflict. */
export function contentOf(
  { bytes, configDigest, manifests }: PushedManifest,
  sizes: ReadonlyMap<string, number>,
  versions: readonly ImageVersion[],
): Pick<ImageVersion, 'configDigest' | 'manifests' | 'sizeBytes' | 'largeLayers'> {
  if (!manifests) {
    const largeLayers = [...sizes]
      .map(([digest, size]) => ({ id: digest.slice(-64, -32), bytes: size }))
      .filter((layer) => layer.bytes >= largeLayerBytes)
      .sort((one, other) => other.bytes - one.bytes)
      .slice(0, maxLargeLayers);
    return {
      configDigest,
      sizeBytes: [...sizes.values()].reduce((sum, size) => sum + size, bytes),
      largeLayers,
    };
  }
  const digests = new Set(manifests);
  const parts = versions.filter(({ digest }) => digests.has(digest));
  // The platforms of a multi-platform image have no tag until its index is pushed, so a prune may have deleted them.
  if (parts.length < digests.size)
    throw new ApiError('Conflict', 'a platform of the image was deleted during the push; push it again');
  return { manifests: [...digests], sizeBytes: parts.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) };
}

function fieldsOf(body: Buffer): Record<string, unknown> {
  try {
    return parseBoundedJson<Record<string, unknown> | null>(body) ?? {};
  } catch {
    throw invalid('the body is not JSON');
  }
}

function digestsOf(entries: unknown, field: string): string[] {
  const list = entries ?? [];
  if (!Array.isArray(list) || list.length > maxEntries)
    throw invalid(`${field} must be a list of at most ${maxEntries} entries`);
  return list.map((entry, index) => digestOf(entry, `${field}[${index}]`));
}

function digestOf(descriptor: unknown, field: string): string {
  const { digest, urls, mediaType } = (descriptor ?? {}) as Record<string, unknown>;
  if (typeof digest !== 'string' || !isDigest(digest))
    throw invalid(`${field}.digest must be a SHA-256 digest`);
  if ((Array.isArray(urls) && urls.length > 0) || String(mediaType).includes('.foreign.'))
    throw invalid(
      `${field} is a foreign layer, whose content is on another server; push an image that contains all its layers`,
    );
  return digest;
}

function invalid(problem: string): ApiError {
  return new ApiError('BadRequest', `invalid manifest: ${problem}`);
}
