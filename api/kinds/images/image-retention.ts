/**
 * Decides which stored images have expired (api/server/images/retention.ts deletes them). Pure functions.
 *
 * Invariant: only what automatic builds keep adding expires. A tag that a user has chosen keeps its version for good.
 */
import { platformDigests } from './image-versions.ts';
import type { ImageVersion } from './stored-image.ts';

/**
 * Annotation on Job, set by the template `ci`. The name of a stored image that gets a tag for each commit. While the
 * job exists, that image's tags of 12 hexadecimal digits expire.
 */
export const commitImagesAnnotation = 'gantry.dev/commit-images';

/** How many of an image's newest versions of each sort stay, although nothing uses them. */
export const keptVersions = { untagged: 10, commits: 50 };
/** A new version is not in use yet, and may be one platform of an image that is still being pushed. */
export const minAgeMs = 3_600_000;

export interface RetentionRule {
  /** Whether versions without a tag expire. */
  untagged: boolean;
  /** Whether versions expire whose tags all are commits. */
  commits: boolean;
}

/** Returns the versions that expire unless something uses them. `versions` are newest first. */
export function oldVersions(
  versions: readonly ImageVersion[],
  rule: RetentionRule,
  nowMs: number,
): ImageVersion[] {
  const platforms = platformDigests(versions);
  const images = versions.filter(({ digest }) => !platforms.has(digest));
  const untagged = images.filter(({ tags }) => !tags?.length);
  const commits = images.filter(
    ({ tags }) => tags?.length && tags.every((tag) => /^[0-9a-f]{12}$/.test(tag)),
  );
  return [
    ...(rule.untagged ? untagged.slice(keptVersions.untagged) : []),
    ...(rule.commits ? commits.slice(keptVersions.commits) : []),
  ].filter(({ pushTime }) => nowMs - Date.parse(pushTime) >= minAgeMs);
}

/** Returns the words by which a text can refer to the version, in the form of `referencesIn`. */
export function referencesTo({ digest, manifests = [], tags = [] }: ImageVersion): string[] {
  return [...[digest, ...manifests].map((each) => each.slice(-64)), ...tags];
}

/** Finds digests and commit tags wherever they are, because values files and operators keep a tag apart from its name. */
export function referencesIn(text: string): string[] {
  return text.match(/(?<![0-9a-f])[0-9a-f]{12}(?:[0-9a-f]{52})?(?![0-9a-f])/g) ?? [];
}
