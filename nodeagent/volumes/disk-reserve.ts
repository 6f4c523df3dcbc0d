/** Keeps the images and copies of volumes from filling the node's disk. */
import { statfs } from 'node:fs/promises';
import { formatMebibytes } from '../../api/meta/quantity.ts';

export interface Space {
  sizeBytes: number;
  freeBytes: number;
}

/** The share of the node's disk that stays free. Below it, the node reports disk pressure by default. */
const reservedShare = 0.1;

export async function spaceOf(path: string): Promise<Space> {
  const { bsize, blocks, bavail } = await statfs(path);
  return { sizeBytes: blocks * bsize, freeBytes: bavail * bsize };
}

export const spareBytes = ({ sizeBytes, freeBytes }: Space): number =>
  Math.max(0, freeBytes - sizeBytes * reservedShare);

/** Throws if writing `neededBytes` to the disk that holds `path` would use up part of the reserve. */
export async function checkSpareBytes(path: string, neededBytes: number): Promise<void> {
  const spare = spareBytes(await spaceOf(path));
  if (neededBytes > spare)
    throw new Error(
      `it needs ${formatMebibytes(neededBytes)} of the node's disk, which can spare only ${formatMebibytes(spare)}`,
    );
}
