/**
 * Decides what follows from a volume's usage: the claim's annotations, its AlmostFull condition, and automatic
 * growth. Pure functions.
 */

import { sizeParameterAdvice } from '../../../../api/kinds/applications/size-parameter.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../api/kinds/resources.ts';
import {
  diskShortageOf,
  isCache,
  isElastic,
  maxBytesOf,
} from '../../../../api/kinds/storage/elastic-volume.ts';
import { encryptedAnnotation, isEncryptedVolume } from '../../../../api/kinds/storage/encrypted-volume.ts';
import { isProvisioned, nodeOfVolume } from '../../../../api/kinds/storage/volume-names.ts';
import {
  almostFullCondition,
  annotatedBytes,
  autoGrowAnnotation,
  sizeForMoreInodes,
  sizeLimitAnnotation,
  storageBytes,
  usedBytesAnnotation,
  usedInodesAnnotation,
  usedInodesShare,
  volumeNodeAnnotation,
} from '../../../../api/kinds/storage/volume-size.ts';
import { isConditionTrue, withCondition } from '../../../../api/meta/conditions.ts';
import { formatBytes } from '../../../../api/meta/quantity.ts';

type ClaimStatus = PersistentVolumeClaim['status'];

/** The usage at which a volume grows. Below `almostFullShare`, so that a volume grows before it raises an alert. */
const growShare = 0.8;
const almostFullShare = 0.85;
/** The usage below which AlmostFull clears. Below `almostFullShare`, so that the alert does not flap. */
const recoveredShare = 0.8;
const mebibyte = 2 ** 20;

/** Returns the changes that bring the claim's annotations up to date with its volume. Null removes one. */
export function annotationChanges(
  claim: PersistentVolumeClaim,
  volume: PersistentVolume,
): Record<string, string | null> {
  const [{ annotations: own = {} }, { annotations: reported = {} }] = [claim.metadata, volume.metadata];
  const wanted = {
    // For a volume that is not local, keep the usage that its provisioner may have written to the claim.
    [usedBytesAnnotation]:
      reported[usedBytesAnnotation] ?? (isProvisioned(volume) ? undefined : own[usedBytesAnnotation]),
    [usedInodesAnnotation]: reported[usedInodesAnnotation],
    [sizeLimitAnnotation]: reported[sizeLimitAnnotation],
    [encryptedAnnotation]: isEncryptedVolume(volume) ? 'true' : undefined,
    [volumeNodeAnnotation]: nodeOfVolume(volume),
  };
  return Object.fromEntries(
    Object.entries(wanted).flatMap(([name, value]) => (value === own[name] ? [] : [[name, value ?? null]])),
  );
}

function usedShare(claim: PersistentVolumeClaim, capacity: number): number {
  return capacity === 0 ? 0 : (annotatedBytes(claim, usedBytesAnnotation) ?? 0) / capacity;
}

/** An elastic volume fills up at its claim's maximum, or with its node's disk. A full cache is simply emptied. */
export function withFullness(
  claim: PersistentVolumeClaim,
  volume: PersistentVolume,
  nowMs: number,
): ClaimStatus {
  const { conditions = [], ...status } = claim.status;
  const threshold = isConditionTrue(conditions, almostFullCondition) ? recoveredShare : almostFullShare;
  const capacity = isElastic(volume) ? { storage: formatBytes(maxBytesOf(claim)) } : status.capacity;
  const [share, shortage] = [usedShare(claim, storageBytes(capacity)), diskShortageOf(volume)];
  if (isCache(volume) || (Math.max(share, usedInodesShare(claim)) < threshold && shortage === undefined)) {
    const others = conditions.filter(({ type }) => type !== almostFullCondition);
    return others.length > 0 ? { ...status, conditions: others } : status;
  }
  // XFS makes inodes from free blocks, so a volume that is short of bytes is short of inodes too.
  const state =
    share < threshold
      ? `has used ${Math.round(usedInodesShare(claim) * 100)}% of its inodes, which limit the number of its files`
      : `is ${Math.round(share * 100)}% full`;
  const sync = sizeParameterAdvice(claim, 'SIZE');
  const growth = sync
    ? `grow it with 'gantry ${sync.join(' ')} -n ${claim.metadata.namespace}'`
    : "delete files, or raise the claim's spec.resources.requests.storage";
  const message = shortage
    ? `the volume of claim ${claim.metadata.name} cannot grow: ${shortage}; free space on that disk`
    : `the volume of claim ${claim.metadata.name} ${state} (capacity ${capacity?.['storage']}); ${growth}`;
  const condition = {
    type: almostFullCondition,
    status: 'True',
    reason: 'VolumeAlmostFull',
    message,
  } as const;
  return { ...status, conditions: withCondition(conditions, condition, nowMs) };
}

/**
 * Returns the sizes in bytes to which the claim should grow automatically, largest first. The smaller size is the
 * fallback if a quota rejects the larger. Returns none while an earlier expansion is unfinished.
 */
export function autoGrowSizes(claim: PersistentVolumeClaim): number[] {
  const most = annotatedBytes(claim, autoGrowAnnotation) ?? 0;
  const capacity = storageBytes(claim.status.capacity);
  const isExpanding = storageBytes(claim.spec.resources.requests) > capacity;
  if (isExpanding || capacity >= most) return [];
  // Only a local volume reports its new size and its inodes at once. Another could grow twice for one shortage.
  const lacksInodes =
    usedInodesShare(claim) >= growShare && claim.metadata.annotations?.[sizeLimitAnnotation] === 'hard';
  const lacksBytes = usedShare(claim, capacity) >= growShare;
  if (!lacksBytes && !lacksInodes) return [];
  // A directory can already hold more than its capacity.
  const needed = Math.max(capacity, annotatedBytes(claim, usedBytesAnnotation) ?? 0);
  const grown = (factor: number): number =>
    Math.min(most, Math.ceil((needed * factor) / mebibyte) * mebibyte);
  return [...new Set([grown(lacksBytes ? 1.5 : sizeForMoreInodes(needed) / needed), grown(1.1)])];
}
