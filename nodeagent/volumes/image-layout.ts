/**
 * Computes the size and geometry of a volume's XFS image, so that a claim of N bytes holds about N bytes of
 * files. Pure functions.
 *
 * mkfs.xfs supports no file system under 300 MiB. The image of a small volume therefore has that size, and its
 * log takes up the surplus. The log is not part of the size that `df` shows, and the volume can still grow online.
 */
const mebibyte = 2 ** 20;
export const xfsBlockBytes = 4096;

const minImageBytes = 300 * mebibyte;
const minLogBytes = 64 * mebibyte;
const maxLogBytes = 1024 * mebibyte;
/** The log must fit in the first allocation group, and a second group needs at least 16 MiB. */
const smallGroupBytes = 284 * mebibyte;
const maxSmallLogBytes = 280 * mebibyte;
const maxReservedBytes = 32 * mebibyte;

export interface ImageLayout {
  imageBytes: number;
  mkfsOptions: string[];
}

/** Returns the space that XFS keeps for itself in an image of this size, so that it can work when it is full. */
export function reservedBytes(imageBytes: number): number {
  return Math.min(imageBytes / 20, maxReservedBytes);
}

/** Returns the size, without the log, of a file system that holds `capacityBytes` of files. */
export function fileSystemBytes(capacityBytes: number, logBytes: number): number {
  // XFS sets about 0.7 % aside for its indexes of shared blocks and free inodes.
  const withIndexes = capacityBytes * 1.0075 + mebibyte;
  return wholeMebibytes(withIndexes + reservedBytes(((withIndexes + logBytes) * 20) / 19));
}

export function newImageLayout(capacityBytes: number): ImageLayout {
  const usualLog = Math.min(Math.max(wholeMebibytes(capacityBytes / 2048), minLogBytes), maxLogBytes);
  const usualImage = usualLog + fileSystemBytes(capacityBytes, usualLog);
  if (usualImage > minImageBytes) {
    // Give a small file system few, large allocation groups, because growing it adds groups of the same size.
    const groups = usualImage < 1024 * mebibyte ? ['-d', 'agcount=2'] : [];
    return { imageBytes: usualImage, mkfsOptions: [...commonOptions, ...groups, '-l', `size=${usualLog}`] };
  }
  const visible = wholeMebibytes(capacityBytes * 1.0075 + mebibyte + reservedBytes(minImageBytes));
  const log = Math.min(Math.max(minImageBytes - visible, minLogBytes), maxSmallLogBytes);
  return {
    imageBytes: minImageBytes,
    mkfsOptions: [...commonOptions, '-d', `agsize=${smallGroupBytes}`, '-l', `agnum=0,size=${log}`],
  };
}

/** These options turn off rmapbt. Newer versions of mkfs.xfs enable it, and it would take another 1 % of the space. */
const commonOptions = [
  '-b',
  `size=${xfsBlockBytes}`,
  '-s',
  `size=${xfsBlockBytes}`,
  '-m',
  'reflink=1,rmapbt=0',
];

function wholeMebibytes(bytes: number): number {
  return Math.ceil(bytes / mebibyte) * mebibyte;
}
