/**
 * Updates large files by comparing blocks at fixed offsets, in the passes of a move (docs/design/0068). The
 * three steps form a pipeline: `digest` on the target, `diff` on the source, and `patch` on the target. The
 * target computes its digests before the tasks stop, so only the source reads the files during the downtime.
 *
 * Each stream lists files, and ends with an empty frame. A file is its path, further frames, and an empty frame.
 *
 * Invariant: `patch` prints a path only if each block of that file has the source's SHA-256 digest or was replaced.
 */
import { createHash } from 'node:crypto';
import {
  closeSync,
  constants,
  existsSync,
  fstatSync,
  ftruncateSync,
  futimesSync,
  lstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  renameSync,
  rmSync,
} from 'node:fs';
import { join } from 'node:path';
import { framesFrom, readExactly, readFully, writeFrame, writeFully } from './frames.ts';

const [input, output] = [0, 1];
const blockBytes = 32 * 1024;
const digestBytes = 32;
/** The read buffer. One frame carries the digests of one such chunk. */
const chunk = Buffer.alloc(32 * blockBytes);
const zeros = Buffer.alloc(blockBytes);

/**
 * Reads NUL-terminated paths, and writes the digests of the files that can be patched. The directory `cache` keeps
 * the digests for reuse, under each file's inode and ctime.
 */
export function digest(cache: string): void {
  mkdirSync(cache, { recursive: true });
  // Latin-1 preserves the bytes of names that are not valid UTF-8.
  const paths = readFileSync(input, 'latin1').split('\0').slice(0, -1);
  for (const path of paths.map((name) => Buffer.from(name, 'latin1')).filter(isPlainFile)) {
    const name = cacheName(path);
    if (!existsSync(join(cache, name))) saveDigests(path, join(cache, name));
    writeFrame(output, path);
    withFile(join(cache, name), 'r', (fd) => {
      for (const data of chunksOf(fd)) writeFully(output, data);
    });
  }
  writeFrame(output);
}

/** Reads digests, and writes the blocks that differ, followed by each file's size and modification time. */
export function diff(): void {
  for (const path of framesFrom(input)) {
    const digests = framesFrom(input);
    const fd = openIfRegular(path);
    if (fd !== undefined) {
      writeFrame(output, path);
      writeChanges(fd, digests);
      closeSync(fd);
    }
    while (!digests.next().done);
  }
  writeFrame(output);
}

function writeChanges(fd: number, digests: Iterator<Buffer, undefined>): void {
  let offset = 0;
  for (const data of chunksOf(fd)) {
    const known = digests.next().value;
    for (const [index, block] of blocksOf(data).entries()) {
      // Zeros beyond the end of the target's file become a hole.
      const isSame = known
        ? digestOf(block).equals(known.subarray(index * digestBytes, (index + 1) * digestBytes))
        : block.equals(zeros);
      if (!isSame) writeFrame(output, encoded(offset), block);
      offset += block.length;
    }
  }
  writeFrame(output);
  const microseconds = Number(fstatSync(fd, { bigint: true }).mtimeNs / 1000n);
  writeFully(output, Buffer.concat([encoded(offset), encoded(microseconds / 1e6)]));
}

/** Opens a source file with care: a running task can delete it, or replace part of its path with a link or a pipe. */
function openIfRegular(path: Buffer): number | undefined {
  let fd: number;
  try {
    fd = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  } catch {
    return undefined;
  }
  if (fstatSync(fd).isFile() && readlinkSync(`/proc/self/fd/${fd}`, 'buffer').equals(absolute(path)))
    return fd;
  closeSync(fd);
  return undefined;
}

const absolute = (path: Buffer): Buffer => Buffer.concat([Buffer.from(`${process.cwd()}/`), path]);

/** Reads the output of `diff`, updates the files, and writes their NUL-terminated paths. */
export function patch(cache: string): void {
  for (const path of framesFrom(input)) {
    if (!isPlainFile(path)) throw new Error(`${path} is not a regular file of the volume`);
    // Delete the cached digests, because with coarse timestamps the writes may not change the ctime.
    rmSync(join(cache, cacheName(path)), { force: true });
    withFile(path, 'r+', (fd) => {
      for (const frame of framesFrom(input)) writeFully(fd, frame.subarray(8), frame.readDoubleBE());
      const end = readExactly(input, 16);
      ftruncateSync(fd, end.readDoubleBE(0));
      futimesSync(fd, fstatSync(fd).atime, end.readDoubleBE(8));
    });
    writeFully(output, Buffer.concat([path, Buffer.of(0)]));
  }
}

/**
 * Reports whether the path is the only name of a regular file below the working directory. An earlier pass may
 * have copied a symbolic or hard link to where the source now has a directory or a separate file.
 */
function isPlainFile(path: Buffer): boolean {
  try {
    const stats = lstatSync(path);
    return stats.isFile() && stats.nlink === 1 && realpathSync.native(path, 'buffer').equals(absolute(path));
  } catch {
    return false;
  }
}

function cacheName(path: Buffer): string {
  const { dev, ino, ctimeNs } = lstatSync(path, { bigint: true });
  return `${dev}-${ino}-${ctimeNs}`;
}

function saveDigests(path: Buffer, destination: string): void {
  withFile(`${destination}.part`, 'w', (saved) => {
    withFile(path, 'r', (fd) => {
      for (const data of chunksOf(fd)) writeFrame(saved, ...blocksOf(data).map(digestOf));
    });
    writeFrame(saved);
  });
  renameSync(`${destination}.part`, destination);
}

function withFile(path: string | Buffer, flags: string, use: (fd: number) => void): void {
  const fd = openSync(path, flags);
  try {
    use(fd);
  } finally {
    closeSync(fd);
  }
}

/** Each chunk is valid until the next one is read. */
function* chunksOf(fd: number): Generator<Buffer> {
  for (;;) {
    const data = readFully(fd, chunk);
    if (data.length > 0) yield data;
    // Stop after a short chunk. If the file has grown since, further chunks would not be aligned.
    if (data.length < chunk.length) return;
  }
}

function blocksOf(data: Buffer): Buffer[] {
  return Array.from({ length: Math.ceil(data.length / blockBytes) }, (_none, index) =>
    data.subarray(index * blockBytes, (index + 1) * blockBytes),
  );
}

function digestOf(block: Buffer): Buffer {
  return createHash('sha256').update(block).digest();
}

function encoded(value: number): Buffer {
  const buffer = Buffer.alloc(8);
  buffer.writeDoubleBE(value);
  return buffer;
}
