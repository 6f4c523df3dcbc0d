/**
 * Reads the log of one run of a container from an offset (log-segments.ts), and optionally follows it.
 *
 * Invariant: every entry is returned once and in order, even across rotations. Where output has been deleted before it
 * was read, an entry says so.
 */
import { type FileHandle, open } from 'node:fs/promises';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { ifMissing } from '../../lib/errors.ts';
import { LogChanges } from './log-changes.ts';
import { type LogEntry, type LogFormat, LogLines, lossEntry } from './log-lines.ts';
import { type LogSegment, segmentsOf } from './log-segments.ts';
import { tailStart } from './log-tail.ts';

export interface LogSource {
  /** The path of the current file, which is missing for a moment during a rotation. */
  path: string;
  format: LogFormat;
  /** Reports whether the container may still write to the log. */
  isLive: () => boolean;
}

export interface LogReadOptions {
  signal?: AbortSignal;
  clock?: Clock;
}

export interface LogBatch {
  entries: LogEntry[];
  /** The offset at which the log continues after these entries. */
  offset: number;
}

export interface LogRange {
  follow?: boolean;
  tailLines?: number;
  /** Where to start. It takes precedence over `tailLines`. */
  offset?: number;
}

const chunkBytes = 64 * 1024;

/**
 * Yields a batch without entries, which tells where the range starts, and then the entries. Stops at the current end
 * or, with `follow`, when the container exits. Also stops when `signal` aborts.
 */
export async function* readLog(
  source: LogSource,
  { follow = false, tailLines, offset: given }: LogRange,
  reading: LogReadOptions = {},
): AsyncGenerator<LogBatch> {
  const offset = given ?? (await tailOffset(source, tailLines));
  yield { entries: [], offset };
  const log = batchesFrom(source, { offset, follow }, reading);
  yield* follow || tailLines === undefined ? log : firstLines(log, tailLines);
}

export function endOffset({ path }: LogSource): number {
  return segmentsOf(path).at(-1)?.to ?? 0;
}

/**
 * Stops after `count` complete lines, because a running container adds lines while its tail is being read. An
 * unterminated line at the end of the log does not count.
 */
async function* firstLines(log: AsyncIterable<LogBatch>, count: number): AsyncGenerator<LogBatch> {
  let left = count;
  for await (const { entries, offset } of log) {
    const ends = entries.flatMap(({ isEnd, isLoss }, index) => (isEnd && !isLoss ? [index + 1] : []));
    if (ends.length > left) return yield { entries: entries.slice(0, ends[left - 1] ?? 0), offset };
    left -= ends.length;
    yield { entries, offset };
  }
}

/** Returns the offset at which the log's last `count` lines begin, or 0 if it has no more than these. */
async function tailOffset(source: LogSource, count: number | undefined): Promise<number> {
  if (count === undefined) return 0;
  if (count === 0) return endOffset(source);
  let left = count;
  for (const segment of segmentsOf(source.path).reverse()) {
    const handle = await openSegment(segment);
    if (!handle) return tailOffset(source, count);
    const { atBytes, lines } = await tailStart(handle, { format: source.format, count: left }).finally(() =>
      handle.close(),
    );
    if (atBytes !== undefined) return segment.from + atBytes;
    left -= lines;
  }
  return 0;
}

async function* batchesFrom(
  source: LogSource,
  { offset, follow }: { offset: number; follow: boolean },
  { signal, clock = systemClock }: LogReadOptions,
): AsyncGenerator<LogBatch> {
  const changes = follow ? new LogChanges(source.path, clock) : undefined;
  const cursor = new LogCursor(source.format, offset);
  try {
    while (!signal?.aborted) {
      // Check whether the container is running before reading the log, not after. Otherwise output written
      // just before the container exits could be missed.
      const wasLive = source.isLive();
      const segment = cursor.seek(segmentsOf(source.path));
      if (segment)
        for await (const chunk of chunksOf(source, segment, cursor.offset)) yield cursor.push(chunk);
      else if (changes && wasLive) await changes.next();
      else return yield cursor.finish(wasLive);
    }
  } finally {
    changes?.close();
  }
}

/** The place that a reader has reached, and the output that it has missed. */
class LogCursor {
  /** The offset of the next byte to read. */
  offset: number;
  readonly #format: LogFormat;
  #lines: LogLines;
  /** The end of the log when it was last seen. */
  #knownEnd: number | undefined;
  #loss: { fromOffset: number; bytes: number | undefined } | undefined;

  constructor(format: LogFormat, offset: number) {
    this.offset = offset;
    this.#format = format;
    this.#lines = new LogLines(format);
  }

  /** Returns the segment with the next byte, or undefined at the end of the log. Skips output that is gone. */
  seek(segments: readonly LogSegment[]): LogSegment | undefined {
    const [oldest, newest] = [segments[0], segments.at(-1)];
    if (!oldest || !newest) {
      // The files of a deleted task may be removed after their last byte was read.
      if (this.#knownEnd === undefined ? this.offset > 0 : this.offset < this.#knownEnd) this.#skipTo(0);
    } else if (this.offset > newest.to) this.#skipTo(newest.from);
    else if (this.offset < oldest.from) this.#skipTo(oldest.from);
    this.#knownEnd = newest?.to ?? 0;
    return segments.find(({ to }) => to > this.offset);
  }

  push(chunk: Buffer): LogBatch {
    this.offset += chunk.length;
    const entries = this.#lines.push(chunk);
    // Report a loss together with the entry that follows it, whose time it gets.
    if (this.#loss && entries.length === 0) return { entries, offset: this.#loss.fromOffset };
    return this.#batchOf(entries);
  }

  finish(isLive: boolean): LogBatch {
    const entries = this.#lines.flush();
    // A container's last entry is incomplete only if writing it failed, as on a full disk.
    if (!isLive && this.#lines.restBytes > 0) this.#loss = { fromOffset: this.offset, bytes: undefined };
    return this.#batchOf(entries);
  }

  #batchOf(entries: LogEntry[]): LogBatch {
    if (this.#loss) entries.unshift(lossEntry(this.#loss.bytes, entries[0]?.time));
    this.#loss = undefined;
    return { entries, offset: this.offset - this.#lines.restBytes };
  }

  #skipTo(offset: number): void {
    const fromOffset = this.#loss?.fromOffset ?? this.offset - this.#lines.restBytes;
    this.#loss = { fromOffset, bytes: offset > this.offset ? offset - fromOffset : undefined };
    this.#lines = new LogLines(this.#format);
    this.offset = offset;
  }
}

/** Yields the segment's bytes from an offset on. Stops early if the file is rotated in a way that moves them. */
async function* chunksOf(
  { path, format }: LogSource,
  segment: LogSegment,
  offset: number,
): AsyncGenerator<Buffer> {
  const handle = await openSegment(segment);
  if (!handle) return;
  try {
    for (let at = offset; at < segment.to;) {
      const length = Math.min(chunkBytes, segment.to - at);
      const { bytesRead, buffer } = await handle.read(
        Buffer.allocUnsafe(length),
        0,
        length,
        at - segment.from,
      );
      // The current file of a plain process is copied and then truncated, and holds later output from then on.
      const isMoved =
        format === 'plain' && segment.age === 0 && segmentsOf(path).at(-1)?.from !== segment.from;
      if (bytesRead === 0 || isMoved) return;
      at += bytesRead;
      yield buffer.subarray(0, bytesRead);
    }
  } finally {
    await handle.close();
  }
}

/** Returns undefined if the file has been renamed or deleted since it was listed. */
async function openSegment({ path, ino }: LogSegment): Promise<FileHandle | undefined> {
  const handle = await open(path, 'r').catch(ifMissing(undefined));
  if ((await handle?.stat())?.ino === ino) return handle;
  await handle?.close();
  return undefined;
}
