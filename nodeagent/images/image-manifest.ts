/**
 * Parses and converts image manifests. Docker and OCI manifests differ only in their media type names. Pure
 * functions.
 */
import { ApiError } from '../../api/meta/api-error.ts';
import { maxManifestBytes, sha256 } from '../../api/registry/digests.ts';
import { tryParseJson } from '../../lib/json.ts';

export interface Descriptor {
  mediaType: string;
  digest: string;
  size: number;
}

export interface ImageManifest {
  config: Descriptor;
  layers: Descriptor[];
}

/** The platform that an image was built for, as given in its index or configuration. */
export interface ImagePlatform {
  os?: string;
  architecture?: string;
  variant?: string;
}

/** An entry of a multi-platform image index. */
export interface PlatformManifest extends Descriptor {
  platform?: ImagePlatform;
}

const ociPrefix = 'application/vnd.oci.image';
const ociManifestType = `${ociPrefix}.manifest.v1+json`;
const ociTypes: Record<string, string> = {
  'application/vnd.docker.distribution.manifest.v2+json': ociManifestType,
  'application/vnd.docker.container.image.v1+json': `${ociPrefix}.config.v1+json`,
  'application/vnd.docker.image.rootfs.diff.tar': `${ociPrefix}.layer.v1.tar`,
  'application/vnd.docker.image.rootfs.diff.tar.gzip': `${ociPrefix}.layer.v1.tar+gzip`,
  'application/vnd.docker.image.rootfs.diff.tar.zstd': `${ociPrefix}.layer.v1.tar+zstd`,
  'application/vnd.docker.image.rootfs.foreign.diff.tar.gzip': `${ociPrefix}.layer.v1.tar+gzip`,
};
const maxLayers = 500;

/**
 * Returns the entries of an image index, or undefined if `bytes` is not an index. Throws ApiError BadRequest.
 */
export function indexEntries(bytes: Buffer): PlatformManifest[] | undefined {
  const { manifests } = parsed(bytes) as { manifests?: unknown };
  return Array.isArray(manifests) ? (manifests.filter(isDescriptor) as PlatformManifest[]) : undefined;
}

/** Throws ApiError BadRequest when the manifest is malformed or of a kind that cannot be run. */
export function parseManifest(bytes: Buffer): ImageManifest {
  const { config, layers } = parsed(bytes) as Partial<ImageManifest>;
  if (!isDescriptor(config) || !Array.isArray(layers) || !layers.every(isDescriptor))
    throw new ApiError('BadRequest', 'unsupported image manifest format: expected OCI or Docker v2');
  if (layers.length > maxLayers)
    throw new ApiError(
      'BadRequest',
      `the image has ${layers.length} layers, more than the limit of ${maxLayers}`,
    );
  if (config.size > maxManifestBytes)
    throw new ApiError(
      'BadRequest',
      `the image configuration is too large (${config.size} bytes; the limit is ${maxManifestBytes})`,
    );
  return { config, layers };
}

/**
 * Converts an image manifest to OCI media types, for tools that support only OCI.
 */
export function ociManifest(bytes: Buffer): Buffer {
  const { config, layers } = parseManifest(bytes);
  const renamed = (descriptor: Descriptor): Descriptor => ({
    ...descriptor,
    mediaType: ociTypes[descriptor.mediaType] ?? descriptor.mediaType,
  });
  const manifest = { schemaVersion: 2, mediaType: ociManifestType, config: renamed(config) };
  return Buffer.from(JSON.stringify({ ...manifest, layers: layers.map(renamed) }));
}

/**
 * Returns the index.json of an OCI layout that contains only this manifest. The manifest's reference name is
 * the literal string `image`.
 */
export function layoutIndex(manifest: Buffer): { schemaVersion: 2; manifests: [Descriptor] } {
  const descriptor = {
    mediaType: ociManifestType,
    digest: sha256(manifest),
    size: manifest.length,
    annotations: { 'org.opencontainers.image.ref.name': 'image' },
  };
  return { schemaVersion: 2, manifests: [descriptor] };
}

function isDescriptor(value: unknown): value is Descriptor {
  const { mediaType, digest, size } = (value ?? {}) as Partial<Descriptor>;
  return (
    typeof mediaType === 'string' &&
    /^sha256:[a-f0-9]{64}$/.test(digest ?? '') &&
    Number.isSafeInteger(size) &&
    (size ?? -1) >= 0
  );
}

function parsed(bytes: Buffer): object {
  const value = tryParseJson(bytes);
  if (typeof value === 'object' && value !== null) return value;
  throw new ApiError('BadRequest', 'the image manifest is not a valid JSON object');
}
