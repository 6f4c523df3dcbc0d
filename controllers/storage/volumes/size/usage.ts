/**
 * Decides what follows from a volume's usage: the claim's annotations, its AlmostFull condition, and automatic
 * growth. Pure functions.
 */
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../api/kinds/resources.ts';
import { isProvisioned, nodeOfVolume } from '../../../../api/kinds/storage/volume-names.ts';
import {
  almostFullCondition,
  annotatedBytes,
  autoGrowAnnotation,
  sizeLimitAnnotation,
  storageBytes,
  usedBytesAnnotation,
  volumeNodeAnnotation,
} from '../../../../api/kinds/storage/volume-size.ts';
import { isConditionTrue, withCondition } from '../../../../api/meta/conditions.ts';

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
    [sizeLimitAnnotation]: reported[sizeLimitAnnotation],
    [volumeNodeAnnotation]: nodeOfVolume(volume),
  };
  return Object.fromEntries(
    Object.entries(wanted).flatMap(([name, value]) => (value === own[name] ? [] : [[name, value ?? null]])),
  );
}

function usedShare(claim: PersistentVolumeClaim): number {
  const capacity = storageBytes(claim.status.capacity);
  return capacity === 0 ? 0 : (annotatedBytes(claim, usedBytesAnnotation) ?? 0) / capacity;
}

export function withFullness(claim: PersistentVolumeClaim, nowMs: number): ClaimStatus {
  const { conditions = [], ...status } = claim.status;
  const threshold = isConditionTrue(conditions, almostFullCondition) ? recoveredShare : almostFullShare;
  if (usedShare(claim) < threshold) {
    const others = conditions.filter(({ type }) => type !== almostFullCondition);
    return others.length > 0 ? { ...status, conditions: others } : status;
  }
  const percent = Math.round(usedShare(claim) * 100);
  const message = `the volume of claim ${claim.metadata.name} is ${percent}% full (capacity ${status.capacity?.['storage']}); delete files, or raise the claim's spec.resources.requests.storage`;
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
  if (isExpanding || capacity >= most || usedShare(claim) < growShare) return [];
  const grown = (factor: number): number =>
    Math.min(most, Math.ceil((capacity * factor) / mebibyte) * mebibyte);
  return [...new Set([grown(1.5), grown(1.1)])];
}
