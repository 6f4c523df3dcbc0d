/**
 * Computes the size and geometry of an encrypted volume's ext4 image, so that a claim of N bytes holds about N bytes of
 * files. Pure functions.
 */
import type { ImageLayout } from './image-layout.ts';

const mebibyte = 2 ** 20;
const groupBytes = 128 * mebibyte;
export const bytesPerInode = 8192;
/** The inode table and the bitmaps of one block group. */
const groupOverheadBytes = 4.1 * mebibyte;
/** mke2fs and resize2fs leave out a last group that is hardly larger than its own tables. */
const minGroupBytes = 8 * mebibyte;
/** ext4 keeps 2 % of the blocks for itself, up to this amount, so that it can work when it is full. */
const maxReservedBytes = 16 * mebibyte;

export function encryptedLayout(capacityBytes: number): ImageLayout {
  const journalMebibytes = Math.min(Math.max(Math.floor(capacityBytes / 32 / mebibyte), 4), 128);
  const contentBytes =
    capacityBytes + (journalMebibytes + 1) * mebibyte + Math.min(capacityBytes / 40, maxReservedBytes);
  const groups = Math.ceil(contentBytes / (groupBytes - groupOverheadBytes));
  const imageBytes = Math.max(
    Math.ceil((contentBytes + groups * groupOverheadBytes) / mebibyte) * mebibyte,
    (groups - 1) * groupBytes + minGroupBytes,
    // The journal may take at most half of the free blocks.
    16 * mebibyte,
  );
  const mkfsOptions = [
    ...['-t', 'ext4', '-b', '4096', '-I', '256', '-m', '0', '-J', `size=${journalMebibytes}`],
    // Growth adds groups with as many inodes as the first has, so a small first group gets a full table too.
    ...['-N', String((groups * groupBytes) / bytesPerInode)],
    // With meta_bg, growth only appends groups and moves no block, so an interruption cannot damage a file.
    ...['-O', 'encrypt,64bit,meta_bg,^resize_inode'],
    // Discarding or zeroing would release the image's blocks, which are allocated and read as zeros already.
    ...['-E', 'nodiscard,lazy_itable_init=1,lazy_journal_init=1'],
  ];
  return { imageBytes, mkfsOptions };
}
