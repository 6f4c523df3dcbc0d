/** Computes the digests by which a registry addresses content. */
import { createHash } from 'node:crypto';
import { sha256Hex } from '../../lib/sha256.ts';

/** The size limit for a manifest and for an image configuration, both of which are read into memory. */
export const maxManifestBytes = 4 * 1024 * 1024;

export function sha256(bytes: Buffer): string {
  return `sha256:${sha256Hex(bytes)}`;
}

/**
 * Hashes `bytes` with the algorithm that `digest` uses. Returns undefined if the `digest` argument is an
 * image tag rather than a digest.
 */
export function digestAs(digest: string, bytes: Buffer): string | undefined {
  const [, algorithm] = /^(sha256|sha384|sha512):[a-f0-9]+$/.exec(digest) ?? [];
  return algorithm && `${algorithm}:${createHash(algorithm).update(bytes).digest('hex')}`;
}
