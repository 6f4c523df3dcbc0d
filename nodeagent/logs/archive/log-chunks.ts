/**
 * Reads the part of a container's log that has not been copied to the log archive yet. The output comes in
 * chunks of whole lines, and reading continues across log rotations.
 *
 * Invariant: a saved read position still identifies the same byte after the log files are renamed. To achieve
 * this, each file is recognized by its first bytes. Names change during rotation and inodes are reused, so
 * neither can identify a file.
 */
import { type FileHandle, open, stat } from 'node:fs/promises';
import { hasCode } from '../../../lib/errors.ts';
import type { LogPaths } from '../log-files.ts';
import { type LogFormat, parseEntry } from '../log-lines.ts';

export interface LogCheckpoint {
  /** The number of chunks of the log that have been copied to the log archive. */
  pieces: number;
  /**
   * Where copying resumes: at byte `offset` of the log file whose first bytes are `head` (in base64). The
   * file is identified by its content because log rotation changes its name.
   */
  offset: number;
  head: string;
  /** The timestamp of the last copied line. Empty for plain-text logs. */
  time: string;
}

export const logStart: LogCheckpoint = { pieces: 0, offset: 0, head: '', time: '' };

export interface LogChunk {
  bytes: Buffer;
  /**
   * The timestamp of the chunk's first line. 0 if the task runs as a host process, because its output is then
   * logged as is, without timestamps.
   */
  fromMs: number;
  /** The position in the log just after this chunk. */
  next: LogCheckpoint;
}

export interface WrittenLog {
  paths: Pick<LogPaths, 'of'>;
  start: number;
  format: LogFormat;
  /** Whether the log is complete. If so, an unterminated last line is also returned. */
  isOver: boolean;
  maxPieceBytes: number;
}

const headBytes = 64;
const newline = 0x0a;

export async function* uncopiedChunks(log: WrittenLog, position: LogCheckpoint): AsyncGenerator<LogChunk> {
  const files = await openAll(log);
  try {
    const known = position.offset === 0 ? -1 : await findFile(files, position);
    // If the file that was being copied has since been deleted or truncated, the saved byte offset is
    // useless. Resume by timestamp instead, skipping lines up to the last one copied.
    const copiedUntil = known < 0 ? position.time : '';
    let last = position;
    for (const [index, file] of files.entries()) {
      if (index < known) continue;
      const from = { ...last, offset: index === known ? position.offset : 0 };
      const isGrowing = index === files.length - 1 && !log.isOver;
      for await (const piece of piecesOf(file, { ...log, from, isGrowing, copiedUntil })) {
        yield piece;
        last = piece.next;
      }
    }
  } finally {
    for (const file of files) await file.close();
  }
}

/** Opens the log's files, oldest first. Retries if the log is rotated while they are being opened. */
async function openAll({ paths, start }: WrittenLog): Promise<FileHandle[]> {
  for (;;) {
    const files: FileHandle[] = [];
    try {
      for (const name of await paths.of(start)) files.push(await open(name, 'r'));
      if (await areStill(files, await paths.of(start))) return files.splice(0);
    } catch (error) {
      if (!hasCode(error, 'ENOENT')) throw error;
    } finally {
      for (const file of files) await file.close();
    }
  }
}

async function areStill(files: readonly FileHandle[], names: readonly string[]): Promise<boolean> {
  if (files.length !== names.length) return false;
  for (const [index, file] of files.entries())
    if ((await stat(names[index]!)).ino !== (await file.stat()).ino) return false;
  return true;
}

/**
 * Finds the log file that a checkpoint refers to. A checkpoint records how far a log has been copied
 * (`offset`), and the first bytes of the file (`head`). The matching file is the newest one that starts with
 * those bytes and is at least `offset` bytes long. Returns its index in `files`, or -1 if no file matches.
 */
async function findFile(files: readonly FileHandle[], { head, offset }: LogCheckpoint): Promise<number> {
  for (let index = files.length - 1; index >= 0; index--) {
    const file = files[index];
    if (file && (await file.stat()).size >= offset && (await headOf(file, offset)) === head) return index;
  }
  return -1;
}

async function headOf(file: FileHandle, offset: number): Promise<string> {
  const length = Math.min(headBytes, offset);
  const { buffer, bytesRead } = await file.read(Buffer.alloc(length), 0, length, 0);
  return buffer.subarray(0, bytesRead).toString('base64');
}

interface FilePart extends Pick<WrittenLog, 'format' | 'maxPieceBytes'> {
  from: LogCheckpoint;
  isGrowing: boolean;
  copiedUntil: string;
}

async function* piecesOf(file: FileHandle, part: FilePart): AsyncGenerator<LogChunk> {
  const { format, maxPieceBytes, isGrowing, copiedUntil } = part;
  let { offset, pieces, time } = part.from;
  for (;;) {
    const wanted = Math.min((await file.stat()).size - offset, maxPieceBytes);
    if (wanted <= 0) return;
    const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(wanted), 0, wanted, offset);
    const isRest = bytesRead < maxPieceBytes && !isGrowing;
    const lineEnd = buffer.subarray(0, bytesRead).lastIndexOf(newline) + 1;
    // A chunk normally ends at its last newline. If a full-size chunk contains no newline, the line is too
    // long for one chunk and is split.
    const length = isRest || (lineEnd === 0 && bytesRead === maxPieceBytes) ? bytesRead : lineEnd;
    if (length === 0) return;
    offset += length;
    const bytes = withoutCopied(buffer.subarray(0, length), format, copiedUntil);
    if (bytes.length === 0) continue;
    time = lineTime(bytes, bytes.lastIndexOf(newline, -2) + 1, format) || time;
    const fromMs = Date.parse(lineTime(bytes, 0, format)) || 0;
    yield { bytes, fromMs, next: { pieces: ++pieces, offset, head: await headOf(file, offset), time } };
  }
}

function withoutCopied(bytes: Buffer, format: LogFormat, until: string): Buffer {
  let begin = 0;
  while (until !== '' && begin < bytes.length && lineTime(bytes, begin, format) <= until) {
    const end = bytes.indexOf(newline, begin);
    begin = end < 0 ? bytes.length : end + 1;
  }
  return bytes.subarray(begin);
}

function lineTime(bytes: Buffer, begin: number, format: LogFormat): string {
  const end = bytes.indexOf(newline, begin);
  return parseEntry(bytes.subarray(begin, end < 0 ? bytes.length : end), format).time;
}
