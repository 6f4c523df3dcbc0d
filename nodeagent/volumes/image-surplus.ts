/**
 * Limits the disk space that the images of small claims take beyond their capacity. The scheduler and quotas count
 * only the capacity, so a few hundred claims of 1Mi could otherwise take the space that other volumes have reserved.
 */
import { stat } from 'node:fs/promises';
import type { PersistentVolume } from '../../api/kinds/resources.ts';
import { bytesOf } from '../../api/kinds/storage/local-volume.ts';
import { formatMebibytes } from '../../api/meta/quantity.ts';
import { spaceOf } from './disk-reserve.ts';
import { newImageLayout } from './image-layout.ts';
import { imageFileOf } from './volume-image.ts';

/** The share of the disk that all images may take beyond their capacity. Above it, small claims get no image. */
const surplusShare = 0.1;

/**
 * Throws if a new image in `directory` would be over twice its capacity, and the node has no room for that surplus.
 * A larger claim always passes, so that small claims cannot keep a database from getting a hard size limit.
 */
export async function checkImageSurplus(
  capacityBytes: number,
  { directory, volumes }: { directory: string; volumes: readonly PersistentVolume[] },
): Promise<void> {
  const { imageBytes } = newImageLayout(capacityBytes);
  if (imageBytes <= capacityBytes * 2) return;
  const takenBytes = (await Promise.all(volumes.map(surplusOf))).reduce((sum, bytes) => sum + bytes, 0);
  const allowedBytes = (await spaceOf(directory)).sizeBytes * surplusShare;
  if (takenBytes + imageBytes - capacityBytes > allowedBytes)
    throw new Error(
      `its image would take ${formatMebibytes(imageBytes)}, and the node's images already take ${formatMebibytes(takenBytes)} more than their claims request; request at least ${formatMebibytes(imageBytes / 2)} for a hard limit`,
    );
}

async function surplusOf(volume: PersistentVolume): Promise<number> {
  const path = volume.spec.local?.path;
  const image = path === undefined ? undefined : await stat(imageFileOf(path)).catch(() => undefined);
  return Math.max(0, (image?.size ?? 0) - bytesOf(volume));
}
