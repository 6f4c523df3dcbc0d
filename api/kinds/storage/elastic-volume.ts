/**
 * Recognizes Gantry's own volumes, which are elastic: directories that take only the space of their files, and whose
 * claims grow after them (design 0127). Pure functions.
 */
import type { ObjectMeta } from '../../meta/object-meta.ts';
import { cacheClaimName, isReplicaKey } from '../images/registry-names.ts';
import { annotatedBytes, autoGrowAnnotation, resizeErrorAnnotation, storageBytes } from './volume-size.ts';

/**
 * Annotation on PersistentVolume, set by the control plane. Marks a directory that may exceed its capacity while its
 * claim grows. The value is `images` for a replica of the registry, or `cache` for a build cache, which its node may
 * empty.
 */
export const elasticAnnotation = 'gantry.dev/elastic';

type Annotated = { metadata: Pick<ObjectMeta, 'annotations'> };

/** Returns the value of `elasticAnnotation` for a claim's new volume. A claim of a fixed size gets an ordinary one. */
export function elasticContentOf(claim: ObjectMeta): 'images' | 'cache' | undefined {
  if (claim.annotations?.[autoGrowAnnotation] === undefined) return undefined;
  if (isReplicaKey(claim)) return 'images';
  return claim.name === cacheClaimName ? 'cache' : undefined;
}

export function isElastic({ metadata }: Annotated): boolean {
  return metadata.annotations?.[elasticAnnotation] !== undefined;
}

export function isCache({ metadata }: Annotated): boolean {
  return metadata.annotations?.[elasticAnnotation] === 'cache';
}

/** Returns the node's report that its disk has no more room for an elastic volume. */
export function diskShortageOf(volume: Annotated): string | undefined {
  return isElastic(volume) ? volume.metadata.annotations?.[resizeErrorAnnotation] : undefined;
}

/** Returns the size to which a claim can grow. */
export function maxBytesOf(
  claim: Annotated & { spec: { resources: { requests: Record<string, string> } } },
): number {
  return Math.max(
    annotatedBytes(claim, autoGrowAnnotation) ?? 0,
    storageBytes(claim.spec.resources.requests),
  );
}
