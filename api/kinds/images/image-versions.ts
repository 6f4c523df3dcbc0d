/** Looks up, adds and removes the versions of a StoredImage. A reference is a tag or a digest. Pure functions. */
import { sha256Hex } from '../../../lib/sha256.ts';
import { dnsLabelError } from '../../meta/names.ts';
import type { ImageVersion } from './stored-image.ts';

/** Returns the name of a repository's StoredImage. Only hashed names contain a dot, so names cannot collide. */
export function storedImageName(repository: string): string {
  if (dnsLabelError(repository) === undefined) return repository;
  const words = repository.slice(-50).match(/[a-z0-9]+/g) ?? [];
  return `${words.join('-')}.${sha256Hex(repository, 32)}`;
}

export function findVersion(
  versions: readonly ImageVersion[] | undefined,
  reference: string | undefined,
): ImageVersion | undefined {
  return versions?.find(
    ({ digest, tags = [] }) => digest === reference || tags.some((tag) => tag === reference),
  );
}

/** Adds a version, and moves its tags to it. A version that loses its last tag stays, for rollbacks. */
export function withVersion(versions: readonly ImageVersion[], added: ImageVersion): ImageVersion[] {
  const tags = [...new Set([...(findVersion(versions, added.digest)?.tags ?? []), ...(added.tags ?? [])])];
  const others = versions.filter(({ digest }) => digest !== added.digest);
  return [{ ...added, tags }, ...others.map((version) => withoutTags(version, tags))];
}

/**
 * Removes a tag, or removes a whole version if `reference` is its digest or its last tag. The per-platform versions
 * of a multi-platform image are removed too, unless they have a tag or also belong to another image.
 */
export function withoutReference(versions: readonly ImageVersion[], reference: string): ImageVersion[] {
  const found = findVersion(versions, reference);
  if (!found) return [...versions];
  if (reference !== found.digest && (found.tags?.length !== 1 || platformDigests(versions).has(found.digest)))
    return versions.map((version) => withoutTags(version, [reference]));
  const rest = versions.filter((version) => version !== found);
  const listed = platformDigests(rest);
  return rest.filter(
    ({ digest, tags }) => !found.manifests?.includes(digest) || tags?.length || listed.has(digest),
  );
}

/** Returns the digests of the versions that are part of a multi-platform image. */
export function platformDigests(versions: readonly ImageVersion[]): Set<string> {
  return new Set(versions.flatMap(({ manifests = [] }) => manifests));
}

/** Returns whether neither a tag nor a multi-platform image refers to the version. */
export function isUntagged(versions: readonly ImageVersion[], digest: string): boolean {
  return !findVersion(versions, digest)?.tags?.length && !platformDigests(versions).has(digest);
}

/** Returns the space that the versions take. A multi-platform image takes none beyond that of its platforms. */
export function storedBytes(versions: readonly ImageVersion[] = []): number {
  const seen = new Set<string>();
  let total = 0;
  for (const { sizeBytes, largeLayers = [] } of versions.filter(({ manifests }) => !manifests)) {
    total += sizeBytes;
    for (const { id, bytes } of largeLayers) {
      if (seen.has(id)) total -= bytes;
      seen.add(id);
    }
  }
  return total;
}

function withoutTags(version: ImageVersion, removed: readonly string[]): ImageVersion {
  return { ...version, tags: (version.tags ?? []).filter((tag) => !removed.includes(tag)) };
}
