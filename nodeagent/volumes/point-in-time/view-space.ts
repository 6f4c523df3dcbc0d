/**
 * Decides whether there is room for a point-in-time view. A view inside a volume shares the files' blocks, but
 * keeps each block that a task overwrites or deletes. It must not be the reason why that task runs out of space.
 * Pure functions.
 */
import type { Space } from '../disk-reserve.ts';

/** A view is made inside a volume only if `startShare` of the volume is free, and is given up below `stopShare`. */
const startShare = 0.15;
const stopShare = 0.05;

export const fitsInVolume = ({ sizeBytes, freeBytes }: Space): boolean => freeBytes >= sizeBytes * startShare;

export const isNearlyFull = ({ sizeBytes, freeBytes }: Space): boolean => freeBytes < sizeBytes * stopShare;
