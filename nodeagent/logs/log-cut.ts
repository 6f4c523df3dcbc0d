/**
 * Shrinks an oversized log file by discarding its oldest lines. Log rotation runs only periodically, so a
 * container can write far more than the size limit before its file is rotated. Only files that are no longer
 * written to are shrunk: rotated files, and the logs of stopped containers.
 */
import { createReadStream } from 'node:fs';
import { open, rename, rm, stat, utimes } from 'node:fs/promises';
import { pipeToFile } from '../../lib/pipe-to-file.ts';

const newline = 0x0a;
const blockBytes = 64 * 1024;

/**
 * Trims a log file to its last `maxBytes` bytes, by replacing it with a shorter copy. Does nothing if the
 * file is missing or small enough. The copy keeps the original's mtime, which lets a reader of the original
 * recognize the copy as the same log (log-reader.ts).
 */
export async function trimToTail(path: string, maxBytes: number): Promise<void> {
  const before = await stat(path).catch(() => undefined);
  if (!before || before.size <= maxBytes) return;
  const part = `${path}.part`;
  try {
    const start = await nextEntry(path, before.size - maxBytes);
    await pipeToFile(createReadStream(path, { start }), part, { mode: before.mode });
    await utimes(part, before.atime, before.mtime);
    await rename(part, path);
  } finally {
    await rm(part, { force: true });
  }
}

/**
 * Returns the offset of the first log entry that starts after a given byte offset (the parameter `behind`).
 */
async function nextEntry(path: string, behind: number): Promise<number> {
  const file = await open(path, 'r');
  try {
    for (let at = behind; ; at += blockBytes) {
      const { bytesRead, buffer } = await file.read(Buffer.allocUnsafe(blockBytes), 0, blockBytes, at);
      const end = buffer.subarray(0, bytesRead).indexOf(newline);
      if (end >= 0) return at + end + 1;
      // The end of the file was reached without finding the start of another line. Fall back to the original
      // offset, even though the trimmed log then begins in the middle of a line.
      if (bytesRead === 0) return behind;
    }
  } finally {
    await file.close();
  }
}
