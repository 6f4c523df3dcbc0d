/**
 * Decides whether there is room for a point-in-time view. A view inside a volume shares the files' blocks, but
 * keeps each block that a task overwrites or deletes. It must not be the reason why that task runs out of space.
 * Pure functions.
 */
export interface Space {
  sizeBytes: number;
  freeBytes: number;
}

/** A view starts inside a volume only if this share is free, and is given up below the second share. */
const startShare = 0.15;
const stopShare = 0.05;
/** The share of the node's disk that a copy leaves free. Below it, the node reports disk pressure by default. */
const nodeShare = 0.1;

export const fitsInVolume = ({ sizeBytes, freeBytes }: Space): boolean => freeBytes >= sizeBytes * startShare;

export const isNearlyFull = ({ sizeBytes, freeBytes }: Space): boolean => freeBytes < sizeBytes * stopShare;

export const spareBytes = ({ sizeBytes, freeBytes }: Space): number =>
  Math.max(0, freeBytes - sizeBytes * nodeShare);
